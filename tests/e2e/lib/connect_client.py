"""A client of the admin API over HTTP, which speaks the Connect protocol."""

import contextlib
import dataclasses
import http.client
import json
import ssl
import struct


def envelope(message):
    return struct.pack(">BI", 0, len(message)) + message


def read_stream(response):
    """Yields the JSON messages of a stream. The last one is its end: {} or {"error": ...}."""
    while head := response.read(5):
        yield json.loads(response.read(struct.unpack(">BI", head)[1]))


@dataclasses.dataclass
class Client:
    address: str
    headers: dict  # A value of None leaves the field out.
    authority_file: str = None  # For HTTPS.
    connection: http.client.HTTPConnection = None  # By default, each call has its own.

    def connect(self):
        if not self.authority_file:
            return http.client.HTTPConnection(self.address, timeout=60)
        context = ssl.create_default_context(cafile=self.authority_file)
        return http.client.HTTPSConnection(self.address, timeout=60, context=context)

    def with_headers(self, **headers):
        changed = {name.replace("_", "-"): value for name, value in headers.items()}
        return dataclasses.replace(self, headers={**self.headers, **changed})

    @contextlib.contextmanager
    def post(self, method, body, content_type="application/json", verb="POST"):
        """The response to `method`, such as "Admin/Status", with its body unread."""
        connection = self.connection or self.connect()
        headers = {name: value for name, value in {"Content-Type": content_type, **self.headers}.items() if value}
        with contextlib.nullcontext() if self.connection else contextlib.closing(connection):
            connection.request(verb, f"/rpc/holdfast.admin.{method}", body, headers)
            with connection.getresponse() as response:
                yield response

    def call(self, method, **request):
        """The HTTP status, and the response or the error."""
        with self.post(method, json.dumps(request)) as response:
            return response.status, json.load(response)

    @contextlib.contextmanager
    def stream(self, method, **request):
        with self.post(method, envelope(json.dumps(request).encode()), "application/connect+json") as response:
            yield read_stream(response)
