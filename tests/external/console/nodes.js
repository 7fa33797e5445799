// A cluster of three nodes with an archive and verified backups, for scenarios that kill nodes and for screenshots.
// `RQD` and `RQCTL` name the programs.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { eventually } from "./fixture.js";

const RQD = resolve(process.env.RQD ?? "../../../target/debug/rqd");
export const RQCTL = resolve(process.env.RQCTL ?? "../../../target/debug/rqctl");

/** Finds two free ports. */
async function freeAddresses() {
  const servers = [createServer().listen(0, "127.0.0.1"), createServer().listen(0, "127.0.0.1")];
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => /** @type {import("node:net").AddressInfo} */ (server.address()).port);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return ports.map((port) => `127.0.0.1:${port}`);
}

/** The flags for the archive and for verified backups. */
export const PROTECTED = ["-archive", "archive", "-auto-backup", "backup.json"];

/**
 * Starts the nodes n1 to n3, and waits until all are voters. n1 is the leader.
 * @param {string[]} [flags] of every node
 * @param {string} [interval] between automatic backups
 */
export async function startCluster(flags = PROTECTED, interval = "2s") {
  const cwd = await mkdtemp(join(tmpdir(), "rq-console-"));
  await mkdir(join(cwd, "backups"));
  const sub = { dir: join(cwd, "backups"), name: "db.sqlite.gz" };
  await writeFile(join(cwd, "backup.json"), JSON.stringify({ version: 1, type: "file", interval, verify: true, sub }));
  /** @type {Awaited<ReturnType<typeof prepareNode>>[]} */
  const nodes = [];
  const end = async () => {
    await Promise.all(nodes.map((node) => node.kill()));
    await rm(cwd, { recursive: true });
  };
  try {
    for (const id of ["n1", "n2", "n3"]) {
      const node = await prepareNode(id, cwd, nodes[0]?.raft);
      nodes.push(node);
      await node.start(flags);
      await eventually(async () => {
        const { store } = await (await fetch(`http://${node.address}/status`)).json();
        if (!store.ready || !store.raft.voter) throw new Error(`node ${id} is not a voter`);
      });
    }
  } catch (error) {
    await end();
    throw error;
  }
  return { nodes, cwd, end };
}

/**
 * Chooses the addresses of a node, which keeps them across restarts. Its data directory is named after it.
 * @param {string} id
 * @param {string} cwd
 * @param {string} [seed] the internode address to join
 */
async function prepareNode(id, cwd, seed) {
  const [address, raft] = await freeAddresses();
  const own = ["-node-id", id, "-http-addr", address, "-raft-addr", raft, ...(seed ? ["-join", seed] : [])];
  // A busy machine must not cause an election.
  own.push("-raft-heartbeat-timeout=8s", "-raft-election-timeout=8s");
  /** @type {() => Promise<unknown>} */
  let kill = async () => {};
  const start = async (/** @type {string[]} */ flags) => {
    await kill();
    const child = spawn(RQD, [...own, ...flags, id], { cwd, stdio: "ignore" });
    await once(child, "spawn");
    const exited = once(child, "exit");
    kill = () => {
      child.kill("SIGKILL");
      return exited;
    };
  };
  return { address, raft, start, kill: () => kill() };
}

/**
 * Runs `rqctl`, and returns its output. If it fails without any, returns its error message.
 * @param {string[]} args
 */
export async function rqctl(...args) {
  const { stdout, message = "" } = await promisify(execFile)(RQCTL, args).catch((error) => error);
  return String(stdout || message);
}

/**
 * Waits until the page shows the verdict, problems and advice that `rqctl status` prints, and they match `expected`.
 * @param {import("playwright-core").Page} page
 * @param {string[]} args of `rqctl`
 * @param {RegExp[]} expected
 */
export function agreement(page, args, ...expected) {
  return eventually(async () => {
    const shown = await page.locator("#verdict :is(h2, li p)").allTextContents();
    for (const pattern of expected) assert.match(shown.join("\n"), pattern);
    const [first, ...rest] = (await rqctl(...args, "status")).split("\n");
    const printed = [first, ...rest.flatMap((line) => /^(?:!| {2}→) (.*)/.exec(line)?.[1] ?? [])];
    // Each attempt of a failing backup names another temporary file.
    const stable = (/** @type {string} */ line) => line.replace(/\.upload-\w+/, "");
    assert.deepEqual(shown.map(stable), printed.map(stable), [first, ...rest].join("\n"));
  });
}

/**
 * Posts JSON to a node.
 * @param {string} address
 * @param {string} path
 * @param {unknown} body
 */
export async function post(address, path, body) {
  const options = { method: "POST", body: JSON.stringify(body), headers: { "Content-Type": "application/json" } };
  const response = await fetch(`http://${address}/${path}`, options);
  const text = await response.text();
  if (!response.ok || text.includes('"error"')) throw new Error(`${path}: ${response.status} ${text}`);
}

/**
 * Transfers leadership to a node. A transfer may time out on a busy machine, and is then repeated.
 * @param {string} address of any node
 * @param {string} id
 */
export function makeLeader(address, id) {
  return eventually(async () => {
    const { store } = await (await fetch(`http://${address}/status`)).json();
    if (store.leader.node_id !== id) await post(address, "leader?wait", { id });
  });
}
