import assert from "node:assert/strict";
import { test } from "node:test";
import { addressesIn } from "./addresses";

test("the name of a person never becomes an address", () => {
  const cases = {
    "Jane Doe <jane@f.test>": ["Jane Doe <jane@f.test>"],
    "Doe, Jane <jane@f.test>; bo@f.test": ["Jane <jane@f.test>", "bo@f.test"],
    '"Doe, Jane" <jane@f.test>, info': ['"Doe, Jane" <jane@f.test>', "info@f.test"],
    "Jane Doe\nJane jane@f.test": ["Jane Doe", "Jane jane@f.test"],
    "a@f.test b@f.test\r\n\nc, d": ["a@f.test", "b@f.test", "c@f.test", "d@f.test"],
  };
  for (const [text, addresses] of Object.entries(cases))
    assert.deepEqual(addressesIn(text, "f.test"), addresses);
});
