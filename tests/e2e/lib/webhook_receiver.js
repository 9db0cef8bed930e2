// Verifies webhook requests with the standardwebhooks package. Each line of standard input is a JSON object with
// secret, headers, body and at, the Unix time of arrival. Each line of output is "ok", or the package's error.
const readline = require("readline");
const { Webhook } = require("standardwebhooks");

readline.createInterface({ input: process.stdin }).on("line", (line) => {
  const { secret, headers, body, at } = JSON.parse(line);
  // The package rejects a timestamp that is five minutes old, and a test can take longer.
  Date.now = () => at * 1000;
  try {
    new Webhook(secret).verify(body, headers);
    console.log("ok");
  } catch (error) {
    console.log(error.message);
  }
});
