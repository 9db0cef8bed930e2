import assert from "node:assert/strict";
import { test } from "node:test";
import { AccessRole } from "@proto/access_pb";
import { Admin } from "@proto/admin_pb";
import { mayCall } from "./roles";

test("the help desk ranks between viewer and operator", () => {
  const roles = [undefined, AccessRole.VIEWER, AccessRole.HELPDESK, AccessRole.OPERATOR];
  assert.deepEqual(
    roles.map((role) => mayCall(role, Admin.method.queueRetry)),
    [false, false, true, true],
  );
  assert.deepEqual(
    roles.map((role) => mayCall(role, Admin.method.queueRelease)),
    [false, false, false, true],
  );
});
