// Follows planned switches between two clusters (docs/clients.md, "A standby").
import { setTimeout as sleep } from "node:timers/promises";

import { asFailure, Code, Failure } from "./link";
import type { Server } from "./server";
import { KEY_VALUE } from "./wire";

const PERIOD_MS = 1000; // between rounds, and at first for each answer
const PATIENCE_MS_MAX = 8000;
const UNPROVEN = "the one in use has no continuous backup, so it may have been emptied, and the "
  + "other is silent or was promoted";
const SILENT = "the one in use is silent, and the other was promoted without a planned switch";
const DRILL = "the one in use has left the pair for a drill";

interface Role { switched: boolean; unproven: boolean; drill: boolean; promotedAt: bigint }

/** A round asks the cluster in use, and then the other one. */
export class Switches {
  private used = 0;
  private promotedAt = 0n; // of the cluster in use, as last heard
  private patienceMs = [PERIOD_MS, PERIOD_MS]; // for an answer of each cluster
  private isDrill = false; // as the cluster in use has last said
  private otherMayLead = true; // unless it has last said that it was never promoted
  private doubt?: string = "neither has answered"; // why the other may be the primary
  private closed = false;
  private firstRound?: Promise<void>;

  /** `move` gets the index of the cluster to dial anew. */
  constructor(private clusters: Server[][], private move: (used: number) => void) {}

  /** Resolves after the first round. */
  start(): Promise<void> {
    return this.firstRound ??= this.ask();
  }

  /** Fails an attempt while the client may use neither cluster. */
  check(): void {
    if (this.doubt === undefined) return;
    throw new Failure(
      Code.UNAVAILABLE, `it is not known which of the two clusters is the primary: ${this.doubt}`);
  }

  close(): void {
    this.closed = true;
    for (const server of this.clusters.flat()) server.disconnect();
  }

  private async ask(): Promise<void> {
    await this.askOther(await this.askOwn());
    if (!this.closed) void sleep(PERIOD_MS, null, { ref: false }).then(() => this.ask());
  }

  /** One that refuses this client tells its calls so itself, and counts as proven. */
  private async askOwn(): Promise<"silent" | "unproven" | "proven"> {
    const own = await this.askCluster(this.used);
    if (own instanceof Failure) {
      if (own.isFinal) this.endDoubt();
      if (this.doubt !== undefined) this.doubt = own.message;
      return own.isFinal ? "proven" : "silent";
    }
    this.isDrill = own.drill;
    if (own.promotedAt > this.promotedAt) this.promotedAt = own.promotedAt;
    if (own.drill) this.beginDoubt(DRILL);
    else if (!own.unproven) this.endDoubt();
    else if (this.otherMayLead) this.beginDoubt(UNPROVEN);
    return own.unproven ? "unproven" : "proven";
  }

  private async askOther(own: "silent" | "unproven" | "proven"): Promise<void> {
    const other = await this.askCluster(1 - this.used);
    const role = other instanceof Failure ? undefined : other;
    if (this.closed) return;
    const isNewer = role !== undefined && role.promotedAt > this.promotedAt;
    this.otherMayLead = role?.promotedAt !== 0n;
    if (isNewer && role.switched) {
      [this.used, this.promotedAt] = [1 - this.used, role.promotedAt];
      this.endDoubt();
      this.move(this.used);
    } else if (this.isDrill) {
      this.beginDoubt(DRILL);
    } else if (!this.otherMayLead) {
      this.endDoubt();
    } else if (own === "silent" && isNewer) {
      this.beginDoubt(SILENT); // it may come back emptied
    } else if (own === "unproven") {
      this.beginDoubt(UNPROVEN);
    }
  }

  private beginDoubt(reason: string): void {
    if (this.doubt === undefined && !this.closed) this.move(this.used);
    this.doubt = reason;
  }

  private endDoubt(): void {
    this.doubt = undefined;
    this.isDrill = false;
  }

  /** The next question gets twice as long as this one took, and that patience falls only slowly. */
  private async askCluster(index: number): Promise<Role | Failure> {
    const [patienceMs, began] = [this.patienceMs[index], performance.now()];
    const answer = await this.roleOf(this.clusters[index], patienceMs);
    const wantedMs = Math.max(2 * (performance.now() - began), patienceMs * 7 / 8, PERIOD_MS);
    this.patienceMs[index] = Math.min(Math.ceil(wantedMs), PATIENCE_MS_MAX);
    return answer;
  }

  private async roleOf(servers: Server[], patienceMs: number): Promise<Role | Failure> {
    let failure = new Failure(Code.UNAVAILABLE, "the client is closed");
    for (let left = servers.length; left > 0 && !this.closed; left--) {
      try {
        const link = await servers[0].link(patienceMs);
        const { switched, unproven, drill, promotedAt } = await link.call(
          KEY_VALUE.Role, {}, patienceMs);
        return { switched, unproven, drill, promotedAt: BigInt(promotedAt) };
      } catch (error) {
        failure = asFailure(error);
        servers.push(...servers.splice(0, 1));
      }
    }
    return failure;
  }
}
