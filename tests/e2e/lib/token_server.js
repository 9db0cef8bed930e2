// The token server of token_server.py: oauth2-mock-server, with the answers of Microsoft's where
// they matter. What it goes by is read from FOLDER/state.json at each question, and each question for a
// token is a line of FOLDER/asked.
//
//   node token_server.js PORT FOLDER
"use strict";
const fs = require("node:fs");
const { OAuth2Server } = require("oauth2-mock-server");

const [port, folder] = process.argv.slice(2);
const state = () => JSON.parse(fs.readFileSync(`${folder}/state.json`, "utf8"));
const now = () => Date.now() / 1000;
// A login that begins with a valid token may take this long on a busy machine.
const LEEWAY_SECONDS = 10;

const server = new OAuth2Server();
server.service.on("beforeTokenSigning", (token) => {
  token.payload.exp = now() + state().seconds;
});
server.service.on("beforeResponse", (response, request) => {
  const { away, secret, seconds, refresh_token: refresh } = state();
  if (away) {
    response.statusCode = 503;
    response.body = {};
    return;
  }
  const asked = request.body;
  const right = asked.client_secret === secret && (!refresh || asked.refresh_token === refresh);
  fs.appendFileSync(`${folder}/asked`, `${right ? "given" : "refused"}\n`);
  if (right) {
    response.body.expires_in = seconds;
    // Each refresh token is good for one use.
    if (refresh) {
      fs.writeFileSync(`${folder}/new.json`, JSON.stringify({ ...state(), refresh_token: response.body.refresh_token }));
      fs.renameSync(`${folder}/new.json`, `${folder}/state.json`);
    }
    return;
  }
  const wrong_secret = asked.client_secret !== secret;
  response.statusCode = wrong_secret ? 401 : 400;
  response.body = {
    error: wrong_secret ? "invalid_client" : "invalid_grant",
    error_description: wrong_secret
      ? "AADSTS7000215: Invalid client secret provided.\r\nTrace ID: 1"
      : "AADSTS70000: The refresh token was used before.",
  };
});
// How Dovecot asks whose a token is.
server.service.addRoute("GET", "/whose", (request, response) => {
  const payload = String(request.query.access_token).split(".")[1] || "";
  let ends = 0;
  try {
    ends = JSON.parse(Buffer.from(payload, "base64url").toString()).exp + LEEWAY_SECONDS;
  } catch {
    // No token of ours.
  }
  const [status, body] = ends > now() ? [200, { email: state().user }] : [401, { error: "invalid_token" }];
  // Node.js closes an idle connection after five seconds, possibly just as Dovecot reuses it.
  response.writeHead(status, { "Content-Type": "application/json", Connection: "close" }).end(JSON.stringify(body));
});
server.issuer.keys.generate("RS256").then(() => server.start(Number(port), "127.0.0.1"));
