import assert from "node:assert/strict";
import { test } from "node:test";
import { csv } from "./download";

test("no CSV cell starts a formula", () => {
  assert.equal(csv([["=1", " +1", "-1", "@a", "\t1", -1]]), `'=1,' +1,'-1,'@a,"'\t1",-1\r\n`);
  assert.equal(csv([["a;=6+6;b\n@c"]]), `"a;'=6+6;b\n'@c"\r\n`);
});

test("separators, quotes and line ends stay in their CSV cell", () => {
  assert.equal(csv([["a,b", 'a"b', "a\nb", "a;1", undefined]]), '"a,b","a""b","a\nb","a;1",\r\n');
});
