import assert from "node:assert/strict";
import { test } from "node:test";
import { type Scope, scopeText } from "./scope";

test("the text of a pause names all the mail that it stops", () => {
  const texts: [Scope, string][] = [
    [{ destination: "*" }, "all mail"],
    [{ destination: "big.example" }, "big.example"],
    [{ destination: ".corp.example" }, "all subdomains of corp.example"],
    [{ destination: "", "next-hop": "mx.example" }, "next hop mx.example"],
    [{ destination: "*", sender: "@shop.example" }, "mail from @shop.example"],
    [{ destination: "big.example", user: "app" }, "mail from user app to big.example"],
    [{ "next-hop": "mx.example", source: "192.0.2.1" }, "192.0.2.1 at mx.example"],
  ];
  for (const [scope, text] of texts) assert.equal(scopeText(scope), text);
});
