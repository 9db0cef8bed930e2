"""Checks answers of the HTTP API against the OpenAPI description that the node itself serves."""

import re

import jsonschema

from cases import expect


class Description:
    def __init__(self, world):
        self.document = world.request("GET", "/v1/openapi.json", key="").json()
        self._resolver = jsonschema.RefResolver.from_schema(self.document)
        self.checked = 0

    def validate(self, value, schema):
        jsonschema.Draft202012Validator(schema, resolver=self._resolver).validate(value)

    def check(self, method, path, answer):
        """`answer`: a bulk_world.Answer, which is returned."""
        responses = {"4XX": {"$ref": "#/components/responses/Problem"}}  # For paths and methods that do not exist.
        for pattern, operations in self.document["paths"].items():
            if re.fullmatch(re.sub(r"{\w+}", "[^/]+", pattern), path.split("?")[0]) and method.lower() in operations:
                responses = operations[method.lower()]["responses"]
        response = responses.get(str(answer.status)) or responses.get(f"{answer.status // 100}XX")
        expect(response, f"{method} {path}: status {answer.status} is not described")
        if "$ref" in response:
            response = self._resolver.resolve(response["$ref"])[1]
        if answer.body:
            kind = answer.headers.get_content_type()
            expect(kind in response["content"], f"{method} {path}: {kind} is not described for {answer.status}")
            self.validate(answer.json(), response["content"][kind]["schema"])
        if answer.status in (429, 503):
            expect(int(answer.headers.get("Retry-After", 0)) >= 1, f"{answer.status} without Retry-After")
        self.checked += 1
        return answer
