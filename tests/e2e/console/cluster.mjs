// The nodes that console.py has started, as a story reaches them without the browser.
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";

const nodemailer = createRequire(import.meta.url)("nodemailer");

export class Cluster {
  /** The nodes see the test at `ownAddress`, which may relay. It also has the `untrustedAddresses`. */
  constructor({ url, nodes, holdfast, smtpPassword, patience, ownAddress, untrustedAddresses }) {
    Object.assign(this, { url, nodes, holdfast, smtpPassword, patience });
    Object.assign(this, { ownAddress, untrustedAddresses });
  }

  /** Runs `holdfast` and returns its output. The last argument may be `{ input, node }`; the default is node 1. */
  async cli(...words) {
    const { input, node = this.nodes[0] } = typeof words.at(-1) === "object" ? words.pop() : {};
    const run = promisify(execFile)(this.holdfast, ["--socket", node.socket, ...words]);
    run.child.stdin.end(input);
    return (await run).stdout;
  }

  /** It changes when the node restarts. */
  pidOf(node) {
    const pid = Number(readFileSync(node.pidFile, "utf8"));
    if (!pid) throw new Error(`${node.pidFile} is empty`);
    return pid;
  }

  async json(...words) {
    return JSON.parse(await this.cli("--output", "json", ...words));
  }

  /** Waits until all nodes have applied the changes of settings so far. */
  async catchUp() {
    for (const node of this.nodes) {
      await this.until(
        async () => !(await this.json("audit", "list", { node })).late_groups?.length,
        `${node.url} catches up`,
      );
    }
  }

  /** Submits a message of nodemailer to node 1, by default as a trusted client. A refusal has no id. */
  async send(message, transport = {}) {
    const server = {
      host: this.nodes[0].host ?? "127.0.0.1",
      port: this.nodes[0].smtpPort,
      ignoreTLS: true,
      ...transport,
    };
    const mail = { from: "shop@fernway.example", text: "Hello", ...message };
    try {
      const { response } = await nodemailer.createTransport(server).sendMail(mail);
      return { id: /queued as (\S+)/i.exec(response)?.[1], reply: response };
    } catch (error) {
      if (!error.response) throw error;
      return { reply: error.response };
    }
  }

  /** Returns the password. */
  async addAccount(name, role) {
    const { token } = (await this.json("admin", "add", name, "--role", role)).invitation;
    const password = randomUUID();
    const call = (method, request) =>
      fetch(`${this.url}rpc/holdfast.admin.Sessions/${method}`, {
        method: "POST",
        headers: {
          "content-type": "application/json",
          "connect-protocol-version": "1",
          origin: new URL(this.url).origin,
        },
        body: JSON.stringify(request),
      });
    await this.until(
      async () => (await call("InvitationShow", { token })).ok,
      "the invitation is replicated",
    );
    const response = await call("InvitationAccept", { token, password });
    if (!response.ok) throw new Error(await response.text());
    return password;
  }

  /** Returns the condition's first true value. */
  async until(condition, what) {
    const deadline = Date.now() + this.patience * 1000;
    while (Date.now() < deadline) {
      const value = await condition();
      if (value) return value;
      await pause(200);
    }
    throw new Error(`not within ${this.patience} s: ${what}`);
  }
}
