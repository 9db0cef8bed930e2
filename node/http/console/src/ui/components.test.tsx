import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { AccessRole } from "@proto/access_pb";
import { ConsoleSessionSchema } from "@proto/accounts_pb";
import { Admin } from "@proto/admin_pb";
import type { ReactNode } from "react";
import { renderToStaticMarkup } from "react-dom/server";
import { SessionContext } from "@/api";
import { to } from "@/lib";
import { Button } from "./Button";
import { Field } from "./Field";
import { countToConfirm, Form } from "./Form";
import { TextLink } from "./links";
import { Restricted } from "./Restricted";

const render = (children: ReactNode, role = AccessRole.OPERATOR) =>
  renderToStaticMarkup(
    <SessionContext value={create(ConsoleSessionSchema, { role })}>{children}</SessionContext>,
  );
const ignore = async () => {};

test("an error describes its field", () => {
  const html = render(<Field label="Name" value="" onChange={ignore} error="It is taken." />);
  const [, id] = /<input[^>]* aria-invalid="true" aria-describedby="(.+?)"/.exec(html) ?? [];
  assert.match(html, new RegExp(`id="${id}"[^>]*>It is taken`));
});

test("a choice shows a value that is not among its options", () => {
  const field = { label: "Stream", options: { bulk: "Bulk" }, onChange: ignore };
  assert.match(render(<Field {...field} value="old" />), /selected="">old</);
  assert.match(render(<Field {...field} type="multiple" value={["old"]} />), /checked=""\/>old</);
});

test("a form's values have the types of its fields, and hidden ones are empty", () => {
  let seen:
    | { name: string; days: number | undefined; force: boolean; kind: "a" | "b"; more: "c"[] }
    | undefined;
  const html = render(
    <Form
      submit="Save"
      fields={{
        name: { label: "Name", initial: " anna " },
        days: { label: "Days", type: "number", initial: 0 },
        kind: { label: "Kind", options: { a: "A", b: "B" } },
        more: { label: "More", type: "multiple", options: { c: "C" } },
        force: { label: "Force", type: "checkbox", initial: true, when: ({ days }) => days },
      }}
      command={(values) => {
        seen = values;
        return "";
      }}
      run={ignore}
    />,
  );
  assert.deepEqual(seen, { name: "anna", days: 0, kind: "a", more: [], force: false });
  assert.doesNotMatch(html, /Force/);
});

test("a large count must be typed first", () => {
  const form = (total: number) =>
    render(<Form submit="Erase" confirm={countToConfirm(total)} run={ignore} />);
  assert.doesNotMatch(form(100), /disabled/);
  assert.match(form(101), /Type 101 to confirm.*disabled="">Erase/);
});

test("a role gets no button, link or content that it cannot use", () => {
  const method = Admin.method.queueRelease;
  const view = (
    <>
      <Button method={method}>Release</Button>
      <TextLink href={to.webhook("crm")}>crm</TextLink>
      <Restricted method={method}>Content</Restricted>
    </>
  );
  assert.match(render(view), /<button.*<a .*Content/);
  assert.doesNotMatch(render(view, AccessRole.HELPDESK), /<button|<a |Content/);
  assert.match(render(view, AccessRole.HELPDESK), /crm.*needs the role operator/);
});
