// Sends one message by nodemailer: in_nodemailer.py writes what to do to the standard input, and reads what came of it.
// The argument is the file scram.js of docs/guides/users.md.
"use strict";
const nodemailer = require("nodemailer");

async function main() {
  const { transport, message } = JSON.parse(require("fs").readFileSync(0, "utf8"));
  const sender = nodemailer.createTransport({
    host: "127.0.0.1",
    name: "client.test",
    tls: { rejectUnauthorized: false },
    customAuth: { "SCRAM-SHA-256": require(process.argv[2]) },
    ...transport,
  });
  try {
    console.log(JSON.stringify({ response: (await sender.sendMail(message)).response }));
  } catch (error) {
    console.log(JSON.stringify({ error: error.code, response: error.response || error.message }));
  }
}

main();
