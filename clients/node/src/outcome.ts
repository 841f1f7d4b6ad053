// Asking what became of a write or a transaction.
import { Denied, Invalid, Unavailable, Unknown, type Reason } from "./errors";
import { withJson } from "./json";
import { Code, Failure } from "./link";
import type { Attempts, Session } from "./session";
import { toBytes, toRequestId, type Data } from "./values";
import { KEY_VALUE, promised, type WriteResponse } from "./wire";
import { refused } from "./writes";

/** One that has not committed never will. That speaks only for a request with this anchor. */
export type Outcome =
  | { committed: true; version: bigint; anchor: Buffer }
  | { committed: false; version: 0n; anchor: Buffer };

/** What became of the first run under an idempotency key, whatever that run asked for. */
export type KeyOutcome =
  | { done: true; version: bigint; result: Buffer }
  | { done: false; reason: Reason; message: string };

interface Question {
  requestId: Buffer;
  anchor?: Buffer;
}

export function toQuestion(request: Data | Unknown, key: Data | undefined): Question {
  if (!(request instanceof Unknown)) {
    const anchor = key === undefined ? undefined : toBytes(key);
    if (anchor?.length === 0) throw new Invalid("the key is empty; give the write's anchor");
    return { requestId: toRequestId(toBytes(request)), anchor };
  }
  if (key !== undefined) throw new Invalid("an Unknown knows its key; leave that option out");
  if (request.idempotencyKey) {
    throw new Invalid("to learn the outcome under an idempotencyKey, repeat the call with it");
  }
  if (!request.requestId || !request.anchor) {
    throw new Invalid("this call's outcome cannot be asked for; repeat the call");
  }
  return { requestId: request.requestId, anchor: request.anchor };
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
  session: Session, { requestId, anchor }: Question, attempts: Attempts,
): Promise<Outcome> {
  const key = anchor ?? requestId;
  const answer = await session.retry(attempts, async (link, race) => {
    const question = { requestId, anchor: key };
    const told = await link.call(KEY_VALUE.Status, question, attempts.limitMs(), race);
    if (["COMMITTED", "ABORTED", "REFUSED"].includes(told.state)) return told;
    if (told.state === "INVALID") throw new Invalid(told.text);
    if (told.state === "DENIED") throw new Denied(told.text);
    throw new Failure(Code.UNKNOWN, told.text);
  }).catch((error: unknown) => {
    // A NotDone could pass for the answer.
    if (!(error instanceof Unavailable) && !attempts.signal?.aborted) throw error;
    const text = `the outcome is still unknown; ask again: ${(error as Error).message}`;
    throw Object.assign(new Unknown(text, requestId, undefined, anchor), { cause: error });
  });
  if (answer.state === "COMMITTED") {
    return withJson({ committed: true, version: BigInt(answer.version), anchor: key });
  }
  if (anchor) return withJson({ committed: false, version: 0n, anchor });
  throw new Invalid("no transaction has committed under this request id, but a write may have; "
    + "give { key }: the write's anchor, or for a transaction the request id again");
}
