// Follows planned switches between two clusters (docs/clients.md, "A standby").
import { setTimeout as sleep } from "node:timers/promises";

import type { Server } from "./server";
import { KEY_VALUE } from "./wire";

const PERIOD_MS = 1000; // between rounds, and for each answer

export class Switches {
  private used = 0;
  private promotedAt = 0n; // of the cluster in use, as last heard
  private closed = false;
  private firstRound?: Promise<void>;

  /** `move` gets the index of the cluster to use. */
  constructor(private clusters: Server[][], private move: (used: number) => void) {}

  /** Resolves after the first round. */
  start(): Promise<void> {
    return this.firstRound ??= this.ask();
  }

  close(): void {
    this.closed = true;
    for (const server of this.clusters.flat()) server.disconnect();
  }

  private async ask(): Promise<void> {
    const other = await this.roleOf(this.clusters[1 - this.used]);
    if (other.switched && other.promotedAt > this.promotedAt) {
      const { promotedAt } = await this.roleOf(this.clusters[this.used]);
      if (promotedAt > this.promotedAt) this.promotedAt = promotedAt;
      if (other.promotedAt > this.promotedAt && !this.closed) {
        [this.used, this.promotedAt] = [1 - this.used, other.promotedAt];
        this.move(this.used);
      }
    }
    if (!this.closed) void sleep(PERIOD_MS, null, { ref: false }).then(() => this.ask());
  }

  /** A cluster that does not answer counts as never promoted. */
  private async roleOf(servers: Server[]): Promise<{ switched: boolean; promotedAt: bigint }> {
    for (let left = servers.length; left > 0 && !this.closed; left--) {
      try {
        const role = await (await servers[0].link(PERIOD_MS)).call(KEY_VALUE.Role, {}, PERIOD_MS);
        return { switched: role.switched, promotedAt: BigInt(role.promotedAt) };
      } catch {
        servers.push(...servers.splice(0, 1));
      }
    }
    return { switched: false, promotedAt: 0n };
  }
}
