// Usage: watch.mjs NODE-URL [PORT]. Serves the console from its sources on 127.0.0.1, and forwards
// calls to a node's `http_address`. Each load of the page rebuilds what has changed.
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
const builder = await context(options);
/** Earlier builds stay, for tabs that are still open. @type {Map<string, Uint8Array>} */
const files = new Map();

const server = createServer(async (request, response) => {
  const path = request.url?.slice(1) || "index.html";
  if (path === "index.html") {
    try {
      for (const file of siteOf(await builder.rebuild()).files) files.set(...file);
      response.setHeader(POLICY, (await fetch(node)).headers.get(POLICY) ?? "");
    } catch (error) {
      response.writeHead(500, { "content-type": "text/plain" }).end(String(error));
      return;
    }
  }
  if (files.has(path)) {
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
