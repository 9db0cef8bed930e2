// Usage: watch.mjs NODE-URL [PORT]. Serves the console from its sources on 127.0.0.1, and forwards
// calls to a node's `http_address`. Each load of the page rebuilds what has changed.
import { readdirSync, statSync } from "node:fs";
import { createServer, request as forward } from "node:http";
import { extname } from "node:path";
import { pipeline } from "node:stream";
import { context } from "esbuild";
import { options, siteOf } from "./site.mjs";

const [node = "", port = "7090"] = process.argv.slice(2);
if (!node.startsWith("http://")) {
  console.error("usage: ops/dev console watch http://127.0.0.1:7080 [PORT]");
  process.exit(2);
}

/** @type {Record<string, string>} */
const TYPES = { ".html": "text/html", ".js": "text/javascript", ".css": "text/css" };
const POLICY = "content-security-policy";
const builder = await context({ ...options, define: { "process.env.NODE_ENV": '"production"' } });
/** Earlier builds stay, for tabs that are still open. @type {Map<string, Uint8Array>} */
const files = new Map();

let built = 0;

async function rebuild() {
  const start = Date.now();
  const sources = readdirSync("src", { recursive: true, encoding: "utf8" });
  if (sources.every((path) => statSync(`src/${path}`).ctimeMs < built)) return;
  for (const file of siteOf(await builder.rebuild()).files) files.set(...file);
  built = start;
}

const server = createServer(async (request, response) => {
  const path = request.url?.slice(1) || "index.html";
  if (path === "index.html") {
    try {
      await rebuild();
      response.setHeader(POLICY, (await fetch(node)).headers.get(POLICY) ?? "");
    } catch (error) {
      response.writeHead(500, { "content-type": "text/plain" }).end(String(error));
      return;
    }
  }
  if (files.has(path)) {
    if (path !== "index.html") response.setHeader("cache-control", "max-age=86400, immutable");
    response.writeHead(200, { "content-type": TYPES[extname(path)] }).end(files.get(path));
    return;
  }
  const { method, headers } = request;
  const call = forward(node, { method, headers, path: request.url, agent: false }, (answer) => {
    pipeline(answer, response.writeHead(answer.statusCode ?? 502, answer.headers), () => {});
  });
  call.on("error", () =>
    response.headersSent ? response.destroy() : response.writeHead(502).end(),
  );
  response.on("close", () => call.destroy());
  request.pipe(call);
});

server.listen(Number(port), "127.0.0.1", () => {
  const address = /** @type {import("node:net").AddressInfo} */ (server.address());
  console.log(`http://127.0.0.1:${address.port}/`);
});
