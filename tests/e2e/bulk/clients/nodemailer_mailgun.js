// Sends the common sample message of providers.py through nodemailer's Mailgun transport.
const transport = require("nodemailer-mailgun-transport")({
  auth: { api_key: process.env.API_KEY, domain: "shop.example" }, url: process.env.API_URL,
});
const name = process.argv[2];
require("nodemailer").createTransport(transport).sendMail({
  from: { name: "Café, Shop", address: "news@shop.example" },
  to: { name: "Zoë Berg", address: `${name}@people.test` }, cc: `${name}-cc@people.test`, bcc: `${name}-bcc@people.test`,
  replyTo: "help@shop.example", subject: "Grüße: 50% off", text: "Grüße {{x}}", html: '<img src="cid:logo.png">',
  attachments: [{ filename: "Übersicht.pdf", content: Buffer.from([0, 255, 13, 10]) }, { cid: "logo.png", content: "logo" }],
  "h:X-Order": "17", "o:tag": "sample",
}).then((sent) => console.log(JSON.stringify(sent.messageId)));
