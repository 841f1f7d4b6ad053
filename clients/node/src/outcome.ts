// Asking what became of a write or a transaction.
import { Denied, Invalid, quoted, Unavailable, Unknown, type Reason } from "./errors";
import { withJson } from "./json";
import { Code, Failure } from "./link";
import type { Attempts, Session } from "./session";
import { toBytes, toRequestId, type Data } from "./values";
import { KEY_VALUE, promised, type WriteResponse } from "./wire";
import { anchorOf, refused, toSteps, type Step } from "./writes";

/** One that has not committed never will. The cluster keeps that outcome at `anchor`. */
export type Outcome =
  | { committed: true; version: bigint; anchor: Buffer }
  | { committed: false; version: 0n; anchor: Buffer };

/** What became of the first run under an idempotency key, whatever that run asked for. */
export type KeyOutcome =
  | { done: true; version: bigint; result: Buffer }
  | { done: false; reason: Reason; message: string };

/** With a request id, give one of these. */
export interface OutcomeOptions {
  /** All steps of the write. */
  steps?: readonly Step[];
  /** The id is that of a transaction. */
  transaction?: boolean;
  /** The request's anchor. It can only find a commit. */
  key?: Data;
}

interface Question {
  requestId: Buffer;
  anchor: Buffer;
  /** From the request. Any other anchor may be wrong, and then even a commit is not found. */
  isDerived: boolean;
}

export function toQuestion(
  request: Data | Unknown, { steps, transaction, key }: OutcomeOptions,
): Question {
  const given = [request instanceof Unknown, steps !== undefined, transaction, key !== undefined];
  if (given.filter(Boolean).length > 1) {
    throw new Invalid("give only one of an Unknown, steps, transaction and key");
  }
  if (!(request instanceof Unknown)) {
    const requestId = toRequestId(toBytes(request));
    const anchor = steps === undefined ? toBytes(key ?? requestId) : anchorOf(toSteps(steps));
    if (!anchor?.length) throw new Invalid("a key cannot be empty, and a write has a step or more");
    return { requestId, anchor, isDerived: steps !== undefined || Boolean(transaction) };
  }
  if (request.idempotencyKey) {
    throw new Invalid("to learn the outcome under an idempotencyKey, repeat the call with it");
  }
  if (!request.requestId || !request.anchor) {
    throw new Invalid("this call's outcome cannot be asked for; repeat the call");
  }
  return { requestId: request.requestId, anchor: request.anchor, isDerived: true };
}

export async function lookUp(
  session: Session, idempotencyKey: Buffer, attempts: Attempts,
  where: { scope?: Buffer; owner?: string } = {},
): Promise<WriteResponse | undefined> {
  if (where.owner !== undefined && typeof where.owner !== "string") {
    throw new TypeError("owner is a user's name, as a string");
  }
  if (where.owner === "") throw new Invalid("the owner is empty; give a name, or leave it out");
  const request = { idempotencyKey, ...where };
  const { found, outcome } = await session.unary(KEY_VALUE.LookUp, request, attempts);
  return found ? promised(outcome) : undefined;
}

export function keyOutcomeOf(answer: WriteResponse): KeyOutcome {
  if (answer.refusal === "REFUSAL_NONE") {
    return withJson({ done: true, version: BigInt(answer.version), result: answer.result });
  }
  const { reason, message } = refused(answer);
  return withJson({ done: false, reason, message });
}

export async function askOutcome(
  session: Session, { requestId, anchor, isDerived }: Question, attempts: Attempts,
): Promise<Outcome> {
  const answer = await session.retry(attempts, async (link, race) => {
    const question = { requestId, anchor };
    const told = await link.call(KEY_VALUE.Status, question, attempts.limitMs(), race);
    if (told.absentAtAnchor) return told;
    if (["COMMITTED", "ABORTED", "REFUSED"].includes(told.state)) return told;
    if (told.state === "INVALID") throw new Invalid(told.text);
    if (told.state === "DENIED") throw new Denied(told.text);
    throw new Failure(Code.UNKNOWN, told.text);
  }).catch((error: unknown) => {
    // A NotDone could pass for the answer.
    if (!(error instanceof Unavailable) && !attempts.signal?.aborted) throw error;
    const text = `the outcome is still unknown; ask again: ${(error as Error).message}`;
    const again = new Unknown(text, requestId, undefined, isDerived ? anchor : undefined);
    throw Object.assign(again, { cause: error });
  });
  if (answer.state === "COMMITTED") {
    return withJson({ committed: true, version: BigInt(answer.version), anchor });
  }
  if (isDerived) return withJson({ committed: false, version: 0n, anchor });
  throw new Invalid(`nothing has committed at ${quoted(anchor)}, but a write may have elsewhere; `
    + "to settle it, give all { steps } of the write, or { transaction: true }");
}
