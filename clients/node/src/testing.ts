/** A throw-away cluster for your own tests: `flotilla-client/testing`. */

import { spawn } from "node:child_process";
import { randomBytes, randomInt } from "node:crypto";
import { accessSync, constants, existsSync, statSync } from "node:fs";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { delimiter, join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { Client, type ClientOptions } from "./client";
import { Invalid } from "./errors";

// The kernel gives higher ports to outgoing connections.
const PORTS = [10_000, 11_800] as const;
// Only the servers' own bind can tell that a port is free, so a failed start is tried on others.
const ATTEMPTS = 12;
const POLL_MS = 10;

// Runs a command with a directory, until a line or the end of its input comes. The kernel ends that
// input when the tests die, in whatever way. Only the command keeps the output open, so the end of
// the output means that it has exited. The Python client has the same script.
const KEEPER = `
trap '' PIPE
directory=$1; shift
mkdir -m 700 "$directory" || exit
"$@" </dev/null &
trap '' HUP INT TERM
exec >/dev/null 2>&1
read -r line
kill -TERM 0
wait
rm -rf "$directory"
`;

export interface ClusterOptions {
  /** From 1, the default, to 16. */
  nodes?: number;
  /** The path of `flotilla`; by default $FLOTILLA_BIN, or else it is looked up on the PATH. */
  program?: string;
  /** For the start; by default a minute. */
  timeoutMs?: number;
}

/** The program is missing, or its cluster did not come up. */
export class StartFailed extends Error {
  override name = "StartFailed";
}

/** One start of `flotilla dev-cluster`, under its keeper. */
class Run {
  readonly port = randomInt(...PORTS);
  readonly directory = resolve(tmpdir(), `flotilla-${randomBytes(8).toString("hex")}`);
  output = "";
  private exited = false;
  private readonly keeper;
  private readonly closed: Promise<unknown>;

  constructor(program: string, nodes: number) {
    const env = Object.fromEntries(
      Object.entries(process.env).filter(([name]) => !name.startsWith("FLOTILLA_")));
    // In a session of its own, the keeper outlives a signal to the tests' process group.
    this.keeper = spawn("/bin/sh", [
      "-c", KEEPER, "flotilla-keeper", this.directory, program, "dev-cluster", `--nodes=${nodes}`,
      `--port=${this.port}`, `--data-dir=${this.directory}/data`,
      `--ready-file=${this.directory}/ready`,
    ], { env, detached: true });
    const note = (said: unknown) => { this.output += String(said); };
    this.closed = new Promise((done) => this.keeper.on("error", note).on("close", done));
    this.keeper.stdin.on("error", note);
    this.keeper.stderr.on("data", note);
    this.keeper.stdout.on("data", note).on("close", () => { this.exited = true; });
  }

  async comesUp(deadlineMs: number): Promise<boolean> {
    while (!existsSync(join(this.directory, "ready"))) {
      if (this.exited || performance.now() >= deadlineMs) return false;
      await sleep(POLL_MS);
    }
    for (const handle of this.handles()) handle.unref(); // a forgotten cluster lets Node exit
    return true;
  }

  async stop(): Promise<void> {
    for (const handle of this.handles()) handle.ref();
    this.keeper.stdin.end();
    await this.closed;
  }

  private handles() {
    const { stdin, stdout, stderr } = this.keeper;
    return [this.keeper, ...([stdin, stdout, stderr] as Socket[]).filter((s) => !s.destroyed)];
  }
}

/**
 * An empty cluster on this machine. Many can run side by side. Its processes and files go with
 * `stop`, or when this process dies. FLOTILLA_ variables other than FLOTILLA_BIN have no effect.
 */
export class TemporaryCluster {
  /** Of the router, as a client or $FLOTILLA_ROUTER takes it. */
  readonly address: string;
  /** It has the servers' data and logs. */
  readonly directory: string;
  readonly #run: Run;
  readonly #clients: Client[] = [];
  #stopped?: Promise<void>;

  private constructor(run: Run) {
    this.#run = run;
    this.address = `127.0.0.1:${run.port}`;
    this.directory = join(run.directory, "data");
  }

  /** Resolves once the cluster serves. */
  static async start(options: ClusterOptions = {}): Promise<TemporaryCluster> {
    const { nodes, program, timeoutMs } = checked(options);
    const deadlineMs = performance.now() + timeoutMs;
    for (let attempt = 1; ; attempt++) {
      const run = new Run(program, nodes);
      if (await run.comesUp(deadlineMs)) return new TemporaryCluster(run);
      await run.stop();
      const late = performance.now() >= deadlineMs;
      if (late || attempt === ATTEMPTS) {
        const why = late ? `was not ready in ${timeoutMs} ms; give it a longer timeoutMs`
          : "did not start:";
        throw new StartFailed(`${program} dev-cluster ${why}\n${run.output}`.trim());
      }
    }
  }

  /** A new client, which is closed with the cluster. */
  client(options: ClientOptions = {}): Client {
    if (this.#stopped) throw new Invalid("the cluster has been stopped; start another");
    const client = new Client(this.address, { certsDir: "", ...options });
    this.#clients.push(client);
    return client;
  }

  /** Resolves once the processes and files are gone. */
  stop(): Promise<void> {
    for (const client of this.#clients.splice(0)) client.close();
    return (this.#stopped ??= this.#run.stop());
  }
}

function checked(options: ClusterOptions): Required<ClusterOptions> {
  if (typeof options !== "object" || options === null) {
    throw new TypeError("expected options, such as { nodes: 3 }");
  }
  const { nodes = 1, program = "", timeoutMs = 60_000, ...others } = options;
  for (const name of Object.keys(others)) {
    throw new TypeError(`${name} is not an option; there are nodes, program and timeoutMs`);
  }
  if (typeof nodes !== "number" || typeof timeoutMs !== "number" || typeof program !== "string") {
    throw new TypeError("nodes and timeoutMs must be numbers, and program a string");
  }
  if (!Number.isInteger(nodes) || nodes < 1 || nodes > 16) {
    throw new Invalid(`a temporary cluster has 1 to 16 nodes, not ${nodes}`);
  }
  if (!(timeoutMs > 0)) throw new Invalid(`timeoutMs must be above 0, not ${timeoutMs}`);
  return { nodes, timeoutMs, program: find(program || process.env.FLOTILLA_BIN || "flotilla") };
}

function find(name: string): string {
  const folders = name.includes("/") ? [""] : (process.env.PATH ?? "").split(delimiter);
  const found = folders.map((folder) => resolve(folder, name)).find(isProgram);
  if (found) return found;
  throw new StartFailed(`cannot find the program ${JSON.stringify(name)}. Unpack Flotilla's `
    + "release archive or install its package; then put `flotilla` on the PATH, or give its path "
    + "in $FLOTILLA_BIN or as the option program");
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
