"""A private rspamd that filters spam and seals with ARC."""

import base64
import contextlib
import os
import shutil
import socket
import subprocess

import cases
import harness
import milter_kit
import tools
import unpacked

GTUBE = b"XJS*C4JDBQADN1.NSBN3*2IDNEN*GTUBE-STANDARD-ANTI-UBE-TEST-EMAIL*C.34X\r\n"
SEALER = "example.net"  # As in the shipped arc.conf.
LUA_MODULES = ("spf", "dmarc", "arc", "milter_headers", "dkim_signing", "external_relay")
CONFIGURATION = """
options {{
  filters = "dkim"; disable_monitoring = true; task_timeout = 60s; disable_hyperscan = true;
  dns {{ nameserver = ["127.0.0.1:{dns_port}"]; timeout = 10s; retransmits = 3; }}
  url_tld = "$DBDIR/suffixes"; pidfile = "$DBDIR/pid"; control_socket = "$DBDIR/control"; tempdir = "$DBDIR";
  cache_file = "$DBDIR/cache"; hs_cache_dir = "$DBDIR";
}}
logging {{ type = "console"; level = "info"; }}
.include "$CONFDIR/actions.conf"
group "policies" {{
  .include "$CONFDIR/scores.d/policies_group.conf"
}}
worker "{worker}" {{
  bind_socket = "127.0.0.1:{port}";
  {worker_settings}
}}
{includes}
modules {{ path = "$DBDIR/plugins"; }}
"""
WORKERS = {"normal": "count = 1;",
           "rspamd_proxy": '.include "$CONFDIR/worker-proxy.inc"\n'
                           '.include(priority=1,duplicate=merge) "$LOCAL_CONFDIR/local.d/worker-proxy.inc"'}


def make_key(path):
    """Writes a private key, and returns its DNS record."""
    tools.run_client(["openssl", "genrsa", "-out", str(path), "2048"])
    public = subprocess.run(["openssl", "pkey", "-in", str(path), "-pubout", "-outform", "DER"], capture_output=True,
                            check=True).stdout
    return f"v=DKIM1; k=rsa; p={base64.b64encode(public).decode()}"


@contextlib.contextmanager
def rspamd(folder, dns_port, worker, settings):
    """Yields its port. `settings` contains local.d."""
    tree, port = unpacked.find("holdfast-unpacked/rspamd"), harness.free_port()
    share = tree / "usr/share/rspamd"
    (folder / "plugins").mkdir()
    for name in LUA_MODULES:
        shutil.copy(share / "plugins" / f"{name}.lua", folder / "plugins")
    includes = "\n".join(f'.include "$CONFDIR/modules.d/{name}.conf"' for name in ("dkim", *LUA_MODULES))
    (folder / "rspamd.conf").write_text(CONFIGURATION.format(
        dns_port=dns_port, port=port, includes=includes, worker=worker, worker_settings=WORKERS[worker]))
    (folder / "suffixes").write_text("example\ntest\nnet\n")
    variables = {"SHAREDIR": share, "LUALIBDIR": share / "lualib", "RULESDIR": share / "rules",
                 "PLUGINSDIR": folder / "plugins", "CONFDIR": tree / "etc/rspamd", "DBDIR": folder, "RUNDIR": folder,
                 "LOCAL_CONFDIR": settings}
    command = [tree / "usr/bin/rspamd", "--no-fork", "--insecure", "-c", folder / "rspamd.conf",
               *(f"--var={name}={path}" for name, path in variables.items())]
    log = folder / "log"
    with open(log, "wb") as output:
        process = subprocess.Popen(list(map(str, command)), stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                                   cwd=folder, env={**os.environ, "LD_LIBRARY_PATH": str(tree / "usr/lib/rspamd")})
    try:
        cases.wait_until(lambda: milter_kit.accepts_connections(socket.AF_INET, ("127.0.0.1", port)),
                         milter_kit.SECONDS, lambda: f"rspamd listens: {log.read_text(errors='replace')[-2000:]}")
        yield port
    finally:
        process.terminate()
        process.wait()
