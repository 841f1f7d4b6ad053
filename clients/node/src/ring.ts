// Divides a program's heavy load of writes across ranges among the nodes.
//
// A group exchanges messages with every node that leads a key of its members. So the leaders of
// recent anchors stand in a ring, in the order of their ids. A write's two leaders are `d` places
// apart, the short way round, and it goes `d % k` places on from the first, where `k` is the square
// root of half the nodes. A node then gets only the writes of a few leaders: 5 of 12, or 15 of 100.

const NODES_MIN = 4; // among fewer, each write goes to the leader of its anchor
const NODES_MAX = 128;
// A node that has led no anchor for so long leaves the ring: it may be slow, drained or gone. One
// that has failed a write is avoided as long.
const PERIOD_MS = 1000;
const MEAN_WRITES_MAX = 64; // the nodes' counts are halved when their mean reaches this

interface RingNode {
  id: string;
  ledAt: number;
  avoidedUntil: number;
  /** Recent ones of which it has led a key. */
  writes: number;
}

export class LeaderRing {
  private nodes: RingNode[] = [];

  /** `leader` leads the write's anchor, and `partner` another key. */
  choose(leader: string | undefined, partner: string | undefined, now: number): string | undefined {
    this.age(now);
    const one = leader ? this.find(leader) ?? this.add(leader) : undefined;
    if (!one) return leader;
    one.ledAt = now;
    one.writes++;
    // Only the hint for an anchor is corrected by a reply, so a partner keeps nobody in the ring.
    const other = this.find(partner);
    if (!other) return leader;
    other.writes++;
    const count = this.nodes.length;
    // The ring would give a hot key's writes to a few routers, which would take turns at it.
    const isHot = 2 * Math.max(one.writes, other.writes) * count > 3 * this.allWrites();
    if (count < NODES_MIN || isHot) return leader;
    const chosen = this.meetingNode(this.nodes.indexOf(one), this.nodes.indexOf(other));
    return now < chosen.avoidedUntil ? leader : chosen.id;
  }

  /** For a while, that node's share goes to the leaders of the anchors. */
  avoid(id: string | undefined, now: number): void {
    const node = this.find(id);
    if (node) node.avoidedUntil = now + PERIOD_MS;
  }

  private find(id: string | undefined): RingNode | undefined {
    return this.nodes.find((node) => node.id === id);
  }

  private add(id: string): RingNode | undefined {
    if (this.nodes.length === NODES_MAX) return undefined;
    const node = { id, ledAt: 0, avoidedUntil: 0, writes: 0 };
    this.nodes.push(node);
    this.nodes.sort((a, b) => Number(BigInt(a.id) - BigInt(b.id)));
    return node;
  }

  private allWrites(): number {
    return this.nodes.reduce((sum, { writes }) => sum + writes, 0);
  }

  private age(now: number): void {
    if (this.allWrites() >= MEAN_WRITES_MAX * this.nodes.length) {
      for (const node of this.nodes) node.writes >>= 1;
    }
    this.nodes = this.nodes.filter(({ ledAt }) => now < ledAt + PERIOD_MS);
  }

  private meetingNode(one: number, other: number): RingNode {
    const count = this.nodes.length;
    const ahead = (other + count - one) % count;
    const [first, distance] = 2 * ahead > count ? [other, count - ahead] : [one, ahead];
    return this.nodes[(first + distance % Math.ceil(Math.sqrt(count / 2))) % count];
  }
}
