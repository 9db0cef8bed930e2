"""The scripts that install keys and certificates: the certbot hook, and those of the container image."""

import os
import pathlib
import shutil
import sys
import tempfile

import cases
import certs
import harness
import tools
from cases import expect, expect_equal

HOST = "relay.example.com"


def files(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def deploy(etc, name, host):
    """Issues a certificate in certbot's layout and runs the hook. Returns whether it is the default, and the output."""
    live, archive = etc / "live" / name, etc / "archive" / name
    for folder in (live, archive):
        folder.mkdir(parents=True, exist_ok=True)
    certificate, key = certs.self_signed(etc, host)
    shutil.copy(certificate, archive / f"fullchain{len(files(archive)) + 1}.pem")
    shutil.copy(certificate, live / "fullchain.pem")
    shutil.copy(key, live / "privkey.pem")
    (etc / "node.textproto").write_text(f'hostname: "{HOST}"\n')
    said = tools.run_client(["sh", harness.ROOT / "ops/package/certbot-hook"], environment={
        **os.environ, "RENEWED_LINEAGE": f"{live}/", "HOLDFAST_GROUP": str(os.getgid()),
        "HOLDFAST_TLS_DIR": str(etc / "tls")})
    return (etc / "tls/key.pem").read_bytes() == key.read_bytes(), said


def a_second_certificate_gets_its_own_directory(etc):
    expect_equal(deploy(etc, "relay", HOST), (True, ""), "the first certificate")
    for _ in range(2):
        is_default, said = deploy(etc, "shop", "mail.shop.example")
        expect(not is_default, "the second certificate has replaced the first")
        expect(f"does not cover {HOST}" in said, said)
        expect((etc / "tls/shop/key.pem").read_bytes() == (etc / "key.pem").read_bytes(), "its key is not installed")


def the_default_certificate_is_renewed(etc):
    deploy(etc, "relay", "old.example.com")
    shutil.rmtree(etc / "tls/relay")
    expect_equal(deploy(etc, "relay", HOST), (True, ""), "a renewal with another name, after the hook of 0.3.0")
    for name in ("wildcard", "wildcard-0001"):
        expect_equal(deploy(etc, name, "*.example.com"), (True, ""), f"{name}, which has all names")


def container_script(etc, name, *arguments, **options):
    for volume in ("ca", "keys"):
        (etc / volume).mkdir(exist_ok=True)
    path = f"{etc}:{pathlib.Path(harness.find_binary('ops/cli/holdfast')).absolute().parent}:{os.environ['PATH']}"
    return tools.run_client(["bash", harness.ROOT / "ops/container" / name, *arguments], **options,
                            environment={"PATH": path, "HOLDFAST_CONFIG_DIR": str(etc)})


def a_lost_ca_is_not_replaced(etc):
    for _ in range(2):
        container_script(etc, "holdfast-create-keys", "example.com")
    shutil.rmtree(etc / "ca")
    before = files(etc)
    said = container_script(etc, "holdfast-create-keys", "example.com", codes=(1,))
    expect("ca.pem is missing" in said and files(etc) == before, said)


def interrupted_key_creation_is_completed(etc):
    failing = etc / "holdfast"
    failing.write_text('#!/bin/sh\n[ "$1" != cert ] && PATH=${PATH#*:} && exec holdfast "$@"\n')
    failing.chmod(0o755)
    container_script(etc, "holdfast-create-keys", "example.com", codes=(1,))
    failing.unlink()
    expect((etc / "keys/smtp.pem").exists(), "it failed before the last step")
    container_script(etc, "holdfast-create-keys", "example.com")
    expect((etc / "ca/ca.key").exists(), "there is no CA")


def only_a_matching_pair_is_imported(etc):
    (certificate, key), (other, _) = ([path.read_bytes() for path in certs.self_signed(etc)] for _ in range(2))
    container_script(etc, "holdfast-import-certificate", stdin=certificate + other + key)
    for wrong in (b"", certificate, key, other + key, key + certificate + other[:200]):
        said = container_script(etc, "holdfast-import-certificate", stdin=wrong, codes=(1,))
        expect("Nothing was changed" in said, said)
    expect_equal(files(etc / "keys"), {etc / "keys/smtp.pem": certificate + other, etc / "keys/smtp.key": key}, "files")
    expect_equal((etc / "keys/smtp.key").stat().st_mode & 0o777, 0o600, "the key's mode")


def main():
    counter = cases.from_arguments(__doc__)
    for case in (a_second_certificate_gets_its_own_directory, the_default_certificate_is_renewed,
                 a_lost_ca_is_not_replaced, interrupted_key_creation_is_completed, only_a_matching_pair_is_imported):
        with tempfile.TemporaryDirectory(prefix="holdfast-") as folder:
            counter.run(case.__name__.replace("_", " "), case, pathlib.Path(folder))
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
