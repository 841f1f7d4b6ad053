// Divides a program's heavy load of writes across ranges among the nodes.
//
// A group exchanges messages with every node that leads a key of its members. So the leaders of
// recent writes stand in a ring, in the order of their ids. A write's two leaders are `d` places
// apart, the short way round, and it goes `d % k` places on from the first. A node then gets only
// writes of the `k` nodes up to itself and of every `k`-th node beyond it: 5 of 12, or 15 of 100.

const NODES_MIN = 4; // among fewer, each write goes to the leader of its anchor
const NODES_MAX = 128;
const IDLE_MS = 1000; // a node that has led no write for so long may be slow, drained or gone
const VOTES_TO_WIN = 8;

export class LeaderRing {
  private nodes: { id: string; ledAt: number }[] = [];
  private candidate?: string;
  private votes = 0;

  constructor(private readonly clock = (): number => performance.now()) {}

  /** `leader` leads the write's anchor, and `partner` another of its keys. */
  choose(leader: string | undefined, partner: string | undefined): string | undefined {
    if (!leader || this.winsVote(leader) || !partner) return leader;
    const now = this.clock();
    this.nodes = this.nodes.filter(({ ledAt }) => now < ledAt + IDLE_MS);
    if (!this.note(leader, now) || !this.note(partner, now)) return leader;
    const count = this.nodes.length;
    if (count < NODES_MIN) return leader;
    const [one, other] = [this.placeOf(leader), this.placeOf(partner)];
    const ahead = (other + count - one) % count;
    const [first, distance] = 2 * ahead > count ? [other, count - ahead] : [one, ahead];
    return this.nodes[(first + distance % Math.ceil(Math.sqrt(count / 2))) % count].id;
  }

  /**
   * Whether it has led most of the recent anchors. It then keeps its writes, because several
   * routers would take turns at its hot key.
   */
  private winsVote(leader: string): boolean {
    if (this.votes === 0) this.candidate = leader;
    this.votes = Math.min(this.votes + (leader === this.candidate ? 1 : -1), 2 * VOTES_TO_WIN);
    return leader === this.candidate && this.votes >= VOTES_TO_WIN;
  }

  private placeOf(node: string): number {
    return this.nodes.findIndex(({ id }) => id === node);
  }

  /** False: the ring has no room for it. */
  private note(id: string, now: number): boolean {
    const place = this.placeOf(id);
    if (place >= 0) {
      this.nodes[place].ledAt = now;
      return true;
    }
    if (this.nodes.length === NODES_MAX) return false;
    this.nodes.push({ id, ledAt: now });
    this.nodes.sort((a, b) => Number(BigInt(a.id) - BigInt(b.id)));
    return true;
  }
}
