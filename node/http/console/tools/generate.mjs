// Generates the types of the admin API and of the policy into gen/.
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync } from "node:fs";

const root = process.argv[2] ?? "../../..";
const files = readdirSync(`${root}/proto`)
  .filter((name) => name.endsWith(".proto"))
  .map((name) => `${root}/proto/${name}`)
  .filter((path) => /^package holdfast\.(admin|config);/m.test(readFileSync(path, "utf8")));

mkdirSync("gen", { recursive: true });
execFileSync(
  "protoc",
  [`-I${root}`, "--plugin=node_modules/.bin/protoc-gen-es", "--es_out=target=ts:gen", ...files],
  { stdio: "inherit" },
);
