// How the steps of a transaction's run reach their server: on a pipe if the server takes them
// there, and else on a stream of their own.
import { asFailure, encode, within, type Link, type Owner, type Stream } from "./link";
import { failureOf, GRACE_MS, type Pipe, type Silence } from "./pipe";
import type { Way } from "./way";
import {
  KEY_VALUE, promised, type PipeReply, type TransactRequest, type TransactResponse,
} from "./wire";

/** Serves one run, and one exchange at a time. */
export interface Carrier {
  readonly link: Link;
  /** Of one exchange. */
  readonly stepsMax: number;
  /** Gives the answer to the last step done. A Failure is in doubt if they may have arrived. */
  exchange(steps: TransactRequest[], silence: Silence): Promise<TransactResponse>;
  /** Rolls back what is not committed, and does not wait. Call it once. */
  close(): void;
}

/** Where a run's pipe leads, and who hears about it. */
export interface Route {
  /** Set unless the pipe is that of the session's own server. */
  way?: Way;
  onReply(reply: PipeReply): void;
  onClose(): void;
}

export class PipeCarrier implements Carrier, Owner {
  over = false;
  readonly link: Link;
  readonly stepsMax = Infinity;
  private readonly transaction: number;
  private mayBeOpen = false; // at the server
  private locks = false;
  private withdraw?: () => void;

  constructor(private readonly pipe: Pipe, private readonly route: Route) {
    this.link = pipe.link;
    this.transaction = pipe.beginTransaction();
  }

  async exchange(steps: TransactRequest[], silence: Silence): Promise<TransactResponse> {
    let reply: PipeReply;
    try {
      reply = await this.call(steps, silence);
    } catch (error) {
      if (!this.over && !asFailure(error).isFinal) this.route.way?.rest();
      throw error;
    }
    if (reply.code !== 0) throw failureOf(reply);
    this.route.onReply(reply);
    const answer = promised(reply.transact);
    const state = answer.outcome?.state;
    this.mayBeOpen = state === "OPEN";
    if (state === "UNAVAILABLE" || state === "UNKNOWN") this.route.way?.rest();
    return answer;
  }

  onEnd(withdraw: () => void): void {
    this.withdraw = withdraw;
  }

  close(): void {
    this.over = true;
    this.withdraw?.();
    this.pipe.endTransaction(this.transaction, this.mayBeOpen);
    this.route.onClose();
  }

  private call(steps: TransactRequest[], silence: Silence): Promise<PipeReply> {
    const { pipe, route: { way } } = this;
    const call = { transact: { transaction: this.transaction, steps } };
    this.mayBeOpen = true;
    this.locks ||= asksForLock(steps[steps.length - 1])
      || Boolean(steps[0].begin?.contendedKeys?.length);
    // A way would take the wait for a lock for the silence of its node.
    if (way?.pipe !== pipe || this.locks) return pipe.transact(call, silence, this);
    const caller = { shareMs: silence(0, false) };
    return way.carry(call, caller, (onSize) => pipe.transact(call, silence, this, onSize));
  }
}

export class StreamCarrier implements Carrier {
  readonly stepsMax = 1;
  private readonly stream: Stream<TransactResponse>;

  constructor(readonly link: Link, private readonly onClose: () => void) {
    this.stream = link.open(KEY_VALUE.Transact, { "flotilla-heartbeats": "2" });
  }

  async exchange([step]: TransactRequest[], silence: Silence): Promise<TransactResponse> {
    const message = encode(KEY_VALUE.Transact, step);
    this.stream.send(message);
    try {
      for (let isHeard = false; ; isHeard = true) {
        const timeoutMs = silence(message.length, isHeard) + GRACE_MS;
        const answer = await within(timeoutMs, this.stream.receive(), this.link.address);
        if (!answer.heartbeat) return answer;
      }
    } catch (error) {
      const failure = asFailure(error);
      failure.inDoubt = true; // whatever its code, the step may have arrived
      throw failure;
    }
  }

  close(): void {
    this.stream.close();
    this.onClose();
  }
}

export function asksForLock(step: TransactRequest): boolean {
  return Boolean(step.forUpdate) || Boolean(step.lock);
}
