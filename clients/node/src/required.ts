// Judges a guard inside a transaction by reading its keys, which the commit then validates.
import { Invalid, quoted, Refused } from "./errors";
import type { Session } from "./session";
import type { Attempt, Transaction } from "./transaction";
import { promised } from "./wire";
import { written, type GuardStep } from "./writes";

type Guard = GuardStep["guard"];

/**
 * A read cannot show a deletion. So the cluster judges the guard from its version up to now, and
 * the commit from the snapshot on.
 */
async function checkUnchanged(session: Session, attempt: Attempt, guard: Guard): Promise<void> {
  const write = { guards: [guard], operations: [] };
  written(write, promised((await session.piped({ write }, attempt.attempts)).write));
}

export async function checkGuard(
  session: Session, attempt: Attempt, txn: Transaction, guard: Guard,
): Promise<void> {
  const { key, exists, equals, version, unchanged } = guard;
  if (unchanged) {
    // A read of the transaction's own write is not validated.
    if (attempt.draft.writesKey(key)) {
      throw new Invalid(`the transaction has written ${quoted(key)}; require this guard first`);
    }
    const end = unchanged.end as Buffer;
    await (end.length > 0 ? txn.scan({ start: key, end }).toArray() : txn.get(key));
    return checkUnchanged(session, attempt, guard);
  }
  const row = await txn.get(key);
  let holds = String(row?.version ?? 0n) === version;
  if (exists !== undefined) holds = exists === (row !== undefined);
  if (equals !== undefined) holds = row?.value.equals(equals as Buffer) === true;
  if (!holds) throw new Refused(`${quoted(key)}: a guard does not hold`, "guard", key);
}
