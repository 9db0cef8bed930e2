import assert from "node:assert/strict";
import { test } from "node:test";
import { ageText, checkNames, conditionsOf, filterOf } from "./filter";

test("only a filter without conditions selects everything", () => {
  assert.equal(filterOf(conditionsOf({ id: "X", user: "" }, { user: 1 })).all, true);
  assert.equal(filterOf({ quarantined: "on" }).all, false);
});

test("a wrong condition is an error, not a wider filter", () => {
  checkNames({ sender: "<>", id: "X" }, { sender: 1 }, ["id"]);
  assert.throws(() => checkNames({ sendr: "<>" }, { sender: 1 }, ["id"]), /sendr/);
  assert.throws(() => filterOf({ state: "hled" }), /hled/);
  assert.throws(() => filterOf({ "older-than": "4" }), /not a duration/);
  assert.throws(() => filterOf({ "newer-than": "0s" }), /out of range/);
});

test("the bounds of an age column survive the route", () => {
  for (const minutes of [5, 80, 1440, 2561]) {
    assert.equal(filterOf({ "newer-than": ageText(minutes) }).ageSecondsMax, BigInt(minutes * 60));
  }
});
