// Verifies webhook requests with the standardwebhooks package. Each line of standard input is a JSON object with
// secret, headers and body. Each line of output is "ok", or the package's error.
const readline = require("readline");
const { Webhook } = require("standardwebhooks");

readline.createInterface({ input: process.stdin }).on("line", (line) => {
  const { secret, headers, body } = JSON.parse(line);
  try {
    new Webhook(secret).verify(body, headers);
    console.log("ok");
  } catch (error) {
    console.log(error.message);
  }
});
