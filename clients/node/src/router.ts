// Chooses the node that gets a program's writes across ranges.
//
// Such writes form groups at their router, and one router makes fewer and larger groups than
// several. While few are open, each goes to the leader of its anchor. When a crowd is open, the
// next write's leader becomes the shared router for a second. So programs choose different nodes,
// as their keys do, and a program with a hot anchor chooses that key's leader.
import { Failure } from "./link";
import { LeaderRing } from "./ring";

const LONE_WRITES = 8; // with so many open writes or fewer, a router would form no group
const WRITES_MAX = 256; // so many keep one router busy; further ones are divided (ring.ts)
const PERIOD_MS = 1000;
const PATIENCE_MS = 200; // a node that answers none of them for so long is left early

export class SharedRouter {
  /** Writes across ranges, at any node. The session counts them. */
  open = 0;
  private node?: string;
  private periodEnd = 0;
  private until = 0; // the choice ends then, unless the node answers
  private readonly ring = new LeaderRing();

  constructor(private readonly clock = (): number => performance.now()) {}

  /**
   * The node for a write that `open` counts already. `leader` leads its anchor, and `partner` finds
   * another node that leads one of its keys.
   */
  choose(leader: string | undefined, partner?: () => string | undefined): string | undefined {
    const now = this.clock();
    if (this.open > WRITES_MAX) return this.ring.choose(leader, partner?.(), now);
    if (now < this.until) return this.node;
    if (this.open > LONE_WRITES && leader) {
      [this.node, this.periodEnd, this.until] = [leader, now + PERIOD_MS, now + PATIENCE_MS];
    }
    return leader;
  }

  /** Awaits a write's attempt at a node, and leaves a node that is full or fails it. */
  async observe<T>(node: string | undefined, attempt: Promise<T>): Promise<T> {
    try {
      const reply = await attempt;
      const now = this.clock();
      if (node === this.node && now < this.until) {
        this.until = Math.min(now + PATIENCE_MS, this.periodEnd);
      }
      return reply;
    } catch (error) {
      if (error instanceof Failure && !error.isFinal) this.leave(node);
      throw error;
    }
  }

  /** The next write that would go to that node chooses anew. */
  leave(node: string | undefined): void {
    this.ring.avoid(node, this.clock());
    if (node === this.node) this.until = 0;
  }
}
