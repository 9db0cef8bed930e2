// Must compile with the types that openapi-typescript generates from /v1/openapi.json.
import type { paths, webhooks } from "./api";

type Body<T> = T extends { post: { requestBody?: { content: { "application/json": infer B } } } } ? B : never;

const from = "news@shop.example";
const metadata = { order: 7 };
export const message: Body<paths["/v1/messages"]> = { from, to: "anna@people.example", text: "x", metadata };
export const mailing: Body<paths["/v1/mailings"]> = {
  from, subject: "x", text: "{{code}}", metadata,
  recipients: [{ email: "anna@people.example", variables: { code: "X7" }, metadata }],
};
export const handle = (batch: Body<webhooks["mailEvents"]>) => batch.data.filter((event) => event.metadata.order === 7);
