import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";

/** A token of the Protobuf text format: a comment, a string, a word or a bracket. */
export const TOKEN = /#.*|"(?:\\.|[^"\\\n])*"?|'(?:\\.|[^'\\\n])*'?|[\w.-]+|[{}<>[\]:]/g;

interface Suggestion {
  label: string;
  detail?: string;
  apply?: string;
}

function describe(field: DescField): Suggestion {
  const type =
    (field.message ?? field.enum)?.name ??
    ScalarType[field.scalar ?? ScalarType.STRING].toLowerCase();
  return {
    label: field.name,
    detail: field.fieldKind === "list" ? `repeated ${type}` : type,
    apply: field.name + (field.message ? " { " : ": "),
  };
}

/** The field names or values that can follow `text`, which is the beginning of a `root`. */
export function suggestions(root: DescMessage, text: string): Suggestion[] {
  const open: (DescField | undefined)[] = [];
  const fields = () => (open.length > 0 ? open.at(-1)?.message : root)?.fields ?? [];
  let field: DescField | undefined;
  let wantsValue = false;
  for (const { 0: token, index } of text.matchAll(TOKEN)) {
    if (/^["'#]/.test(token) && index + token.length === text.length) return [];
    if (token.startsWith("#")) continue;
    if ("{<".includes(token)) open.push(field);
    else if ("}>".includes(token)) field = open.pop();
    else if (/^\w/.test(token)) field = fields().find(({ name }) => name === token);
    wantsValue = ":[".includes(token);
  }
  if (!wantsValue) return fields().map(describe);
  if (field?.scalar === ScalarType.BOOL) return [{ label: "true" }, { label: "false" }];
  return field?.enum?.values.map(({ name }) => ({ label: name })) ?? [];
}
