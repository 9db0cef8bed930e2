// Sends by SMTP with nodemailer and SendGrid's smtpapi library. Standard input has the transport's options and the
// messages, each with its recipient and its calls of the library. Prints the replies.
const SmtpApi = require("smtpapi");
const { transport, messages } = JSON.parse(require("fs").readFileSync(0, "utf8"));
const mailer = require("nodemailer").createTransport(transport);

Promise.all(messages.map(([to, calls]) => {
  const header = new SmtpApi();
  for (const [method, ...values] of calls) header[method](...values);
  return mailer.sendMail({ from: "news@shop.example", to, text: "x", headers: { "X-SMTPAPI": header.jsonString() } })
    .catch((error) => error).then((result) => result.response || String(result));
})).then((replies) => console.log(JSON.stringify(replies)));
