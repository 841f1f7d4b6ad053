// Finds the pipe to the node that leads a call's range, as far as hints have told.
//
// Only a pipe that is open already is offered, so a call never waits for a connection. Pipes are
// opened on demand, to the given addresses and to those that hints advertise. A server names its
// node and cluster when it takes a pipe, so the spelling of an address does not matter.
import { Invalid } from "./errors";
import { IDLE_MS } from "./joiner";
import { asFailure, within } from "./link";
import { NOBODY, type Pipe } from "./pipe";
import type { Server } from "./server";
import { keyOf, Spans } from "./spans";
import { Way } from "./way";
import type { Hint, PipeCall, PipeReply } from "./wire";

const WAYS_MAX = 128; // beyond, an advertised address is taken up only in place of a closed one
const OPEN_MS = 10_000;

/** The session's own server is its home. Only a home decides which cluster is meant. */
export class Leaders {
  private spans = new Spans();
  private cluster = NOBODY;
  private home?: Pipe; // that answered last
  private closed = false;
  private isOnlyForTransactions = true; // so its pipes must not keep Node running
  private transactions = 0; // that are open
  private idleTimer?: NodeJS.Timeout;
  private readonly ways = new Map<string, Way>(); // by address
  private readonly open = new Map<string, Way>(); // by node

  constructor(given: readonly string[], private readonly serverAt: (address: string) => Server) {
    for (const address of given) this.put(serverAt(address), true);
  }

  /** Without one, the call goes home. */
  wayFor(call: PipeCall, homeAddress: string): Way | undefined {
    this.isOnlyForTransactions = false;
    return this.wayTo(this.spans.size > 0 ? keyOf(call) : undefined, homeAddress);
  }

  /** As `wayFor`, for a transaction with this first key. It is open until `leave`. */
  enter(key: Buffer, homeAddress: string): Way | undefined {
    this.transactions++;
    return this.wayTo(this.spans.size > 0 ? key : undefined, homeAddress);
  }

  leave(): void {
    if (--this.transactions > 0 || !this.isOnlyForTransactions || this.cluster === NOBODY) return;
    this.idleTimer ??= setTimeout(() => {
      if (this.transactions === 0 && this.isOnlyForTransactions) this.disconnect();
    }, IDLE_MS).unref();
    this.idleTimer.refresh();
  }

  private wayTo(key: Buffer | undefined, homeAddress: string): Way | undefined {
    const node = key && !this.closed ? this.spans.find(key) : undefined;
    if (!node) return undefined;
    const { home } = this;
    if (home?.node === node && home.link.address === homeAddress && !home.broken) return undefined;
    const way = this.open.get(node);
    if (!way) this.dial(node, homeAddress);
    return way?.takesCalls() ? way : undefined;
  }

  heardAtHome(home: Pipe, { hint }: PipeReply): void {
    if (home !== this.home && home.cluster !== this.cluster) {
      // A router names no cluster, so its hints are learnt anew.
      if (home.cluster === NOBODY) this.spans = new Spans();
      else this.changeCluster(home.cluster);
    }
    this.home = home;
    if (!hint) return;
    if (hint.clusterId !== this.cluster) this.changeCluster(hint.clusterId);
    this.learn(hint);
  }

  learn({ clusterId, nodeId, start, end, address }: Hint): void {
    if (clusterId !== this.cluster || nodeId === NOBODY) return;
    this.spans.put(start, end, nodeId);
    for (const way of this.ways.values()) {
      if (way.advertisedFor === nodeId) way.advertisedFor = undefined;
    }
    const way = address ? this.ways.get(address) ?? this.add(address) : undefined;
    if (way) way.advertisedFor = nodeId;
  }

  close(): void {
    this.closed = true;
    this.disconnect();
  }

  private disconnect(): void {
    for (const way of this.ways.values()) way.server.disconnect();
  }

  private changeCluster(cluster: string): void {
    [this.cluster, this.spans] = [cluster, new Spans()];
    this.open.clear();
    for (const way of this.ways.values()) {
      way.advertisedFor = way.node = undefined;
      way.server.disconnect();
    }
  }

  private put(server: Server, given: boolean): Way {
    const way = new Way(server, given, (node) => this.spans.forget(node));
    this.ways.set(server.address, way);
    return way;
  }

  private add(address: string): Way | undefined {
    if (this.ways.size >= WAYS_MAX) {
      const spare = [...this.ways.values()].find(
        (way) => !way.given && !way.dialled && !way.isResting());
      if (!spare) return undefined;
      this.ways.delete(spare.server.address);
    }
    try {
      return this.put(this.serverAt(address), false);
    } catch (error) {
      if (error instanceof Invalid) return undefined; // malformed, or plaintext beyond loopback
      throw error;
    }
  }

  private dial(node: string, homeAddress: string): void {
    for (const [address, way] of this.ways) {
      if (!way.dialled && way.mayLeadTo(node) && address !== homeAddress && !way.isResting()) {
        void this.keep(way);
      }
    }
  }

  /** The life of one connection. */
  private async keep(way: Way): Promise<void> {
    [way.dialled, way.node] = [true, undefined];
    try {
      const pipe = way.server.pipe(await way.server.link(OPEN_MS));
      await within(OPEN_MS, Promise.race([pipe.taken, pipe.ended]), way.server.address);
      if (!pipe.broken && (pipe.node === NOBODY || pipe.cluster === this.cluster)) {
        way.node = pipe.node;
        if (pipe.node !== NOBODY && !this.open.has(pipe.node)) await this.offer(way, pipe);
      }
    } catch (error) {
      asFailure(error); // Calls go on through the home, and report what fails there.
    }
    way.rest();
    way.server.disconnect();
    way.dialled = false;
  }

  private async offer(way: Way, pipe: Pipe): Promise<void> {
    way.use(pipe);
    this.open.set(pipe.node, way);
    await pipe.ended;
    way.use();
    way.node = undefined;
    if (this.open.get(pipe.node) !== way) return;
    this.open.delete(pipe.node);
    this.spans.forget(pipe.node);
  }
}
