// Divides a batch into requests that a server takes: 1,000 transfers, 50,000 steps and 16 MiB.
import { LEDGER } from "../wire";
import type { Asked } from "./requests";

const TRANSFERS_MAX = 1000;
const BYTES_MAX = 8 << 20;
/** No leg is larger. Each step counts as at least this, which also bounds their number. */
const STEP_BYTES = 200;

function bytesOf({ legs = [], guards = [], operations = [] }: Asked): number {
  const steps = guards.length + operations.length;
  if (steps === 0) return legs.length * STEP_BYTES;
  const encoded = LEDGER.Transfer.requestSerialize({ transfer: { guards, operations } });
  return encoded.length + (legs.length + steps) * STEP_BYTES;
}

export function* partsOf(transfers: Asked[]): Generator<Asked[]> {
  let part: Asked[] = [];
  let total = 0;
  for (const transfer of transfers) {
    const bytes = bytesOf(transfer);
    if (part.length === TRANSFERS_MAX || (part.length > 0 && total + bytes > BYTES_MAX)) {
      yield part;
      [part, total] = [[], 0];
    }
    part.push(transfer);
    total += bytes;
  }
  if (part.length > 0) yield part;
}
