"""What the shipped alerts say of clusters of one, three and five nodes: exactly those that should, once each, in words
that somebody woken at night understands. `promtool test rules` does the reckoning."""

import dataclasses
import json
import pathlib
import re
import subprocess
import sys
import tempfile

import cases
import prometheus
from cases import expect, expect_equal

ROOT = pathlib.Path(__file__).absolute().parent.parent.parent

RULES = ROOT / "ops/monitoring/alerts.yml"
DOCUMENTS = "file:///usr/share/doc/holdfast/"
MINUTES = 300  # So much has been scraped.
LOOK = 90  # After so many minutes it is looked what fires.
GIB = 1 << 30
WARNING, CRITICAL, INFO = "warning", "critical", "info"


@dataclasses.dataclass
class Alert:
    """One that fires, and what it says. `labels`: beside job and severity."""

    name: str
    severity: str
    summary: str
    labels: dict[str, str] = dataclasses.field(default_factory=dict)


class World:
    """What Prometheus has scraped: a cluster through which mail flows, until something is put otherwise.

    Values are constant, or in promtool's notation: "0+60x300" rises by 60 a minute."""

    def __init__(self, nodes: int = 3, away: tuple[int, ...] = ()) -> None:
        self.nodes = nodes
        self.series: dict[str, str] = {}
        self.running = [node for node in range(1, nodes + 1) if node not in away]
        majority = nodes // 2 + 1
        self.put("up", 1)
        for node in away:
            self.series[f'up{{job="holdfast",instance="mx{node}:7080"}}'] = "0x%d" % MINUTES
        for name, value in {"holdfast_nodes": nodes, "holdfast_nodes_heard": len(self.running),
                            "holdfast_nodes_may_fail": max(len(self.running) - majority, 0),
                            "holdfast_groups_without_leader": 0 if len(self.running) >= majority else 13,
                            "holdfast_ready": 1 if len(self.running) >= majority else 0, "holdfast_overloaded": 0,
                            "holdfast_disk_free_bytes": 90 * GIB, "holdfast_disk_reserve_bytes": 2 * GIB,
                            "holdfast_clock_ahead_seconds": 0.02, "holdfast_queue_recipients": 7,
                            "holdfast_messages_accepted_total": "0+60x300",
                            "holdfast_recipients_delivered_total": "0+60x300",
                            "holdfast_bounces_total": "0+1x300"}.items():
            self.put(name, value)
        for node in self.running:
            for other in range(1, nodes + 1):
                if other != node:
                    self.put("holdfast_peer_heard", int(other in self.running), node, node=other)
        for reason in ("no_room", "no_majority", "failed", "syntax", "unknown_recipient"):
            self.put("holdfast_refused_total", "0+5x300" if reason == "syntax" else 0, reason=reason)
        for use in ("smtp", "cluster"):
            self.put("holdfast_certificate_days_left", 60, use=use)
        self.put("holdfast_certificate_days_left", "Inf", use="admin")
        for provider, oldest, waiting in (("google", 5000, 4), ("microsoft", 100, 900), ("other", 300000, 20)):
            self.put("holdfast_provider_oldest_seconds", oldest, self.running[-1:], provider=provider)
            self.put("holdfast_provider_recipients", waiting, self.running[-1:], provider=provider)

    def put(self, name: str, value: float | str, at: int | list[int] | None = None, **labels: object) -> "World":
        """`at`: that node, or those; else all that run."""
        nodes = self.running if at is None else [at] if isinstance(at, int) else at
        for node in nodes:
            every = {"job": "holdfast", "instance": f"mx{node}:7080", **labels}
            text = ",".join(f'{label}="{one}"' for label, one in every.items())
            self.series[f"{name}{{{text}}}"] = value if " " in str(value) or "x" in str(value) else \
                f"{value}+0x{MINUTES}"
        return self


def cut_off() -> World:
    """Node 3 hears nobody, and Prometheus hears all."""
    world = World(3)
    world.put("holdfast_nodes_heard", 2, [1, 2]).put("holdfast_nodes_may_fail", 0)
    world.put("holdfast_peer_heard", 0, [1, 2], node=3).put("holdfast_peer_heard", 0, 3, node=1)
    world.put("holdfast_peer_heard", 0, 3, node=2).put("holdfast_nodes_heard", 1, 3)
    return world.put("holdfast_groups_without_leader", 13, 3).put("holdfast_ready", 0, 3)


def fresh() -> World:
    """It was started this minute, and nobody has sent anything."""
    world = World(3)
    for name in ("messages_accepted", "recipients_delivered", "bounces"):
        world.put(f"holdfast_{name}_total", 0)
    for provider in ("google", "microsoft", "other"):
        world.put("holdfast_provider_oldest_seconds", 0, 3, provider=provider)
        world.put("holdfast_provider_recipients", 0, 3, provider=provider)
    return world.put("holdfast_queue_recipients", 0)


def full_disk() -> World:
    """Of node 2, which says so to clients."""
    world = World().put("holdfast_disk_free_bytes", GIB, 2).put("holdfast_ready", 0, 2)
    return world.put("holdfast_refused_total", "0+30x300", 2, reason="no_room")


def unwatched() -> World:
    world = World(3)
    world.series = {name: value for name, value in world.series.items() if "mx2:" not in name}
    return world.put("up", 0, 2)


def stuck() -> World:
    return World().put("holdfast_recipients_delivered_total", 9).put("holdfast_bounces_total", 3)


def secrets(**days: float) -> World:
    world = World()
    for name, left in days.items():
        world.put("holdfast_secret_days_left", left, secret=name)
    return world


PRIMARY = {"primary": "[mail.example]"}


def primary_down(days_left: int) -> World:
    world = World().put("holdfast_primary_down_since_timestamp_seconds", 60, None, **PRIMARY)
    expiry = LOOK * 60 + days_left * 86400
    return world.put("holdfast_primary_first_expiry_timestamp_seconds", expiry, None, **PRIMARY)


def node(number: int) -> dict[str, str]:
    return {"instance": f"mx{number}:7080"}


DOWN = Alert("HoldfastDown", CRITICAL,
             "No node of holdfast answers: the cluster is down, or Prometheus cannot reach it.")


def missing(number: int) -> Alert:
    return Alert("HoldfastNodeMissing", CRITICAL,
                 f"Node {number} of holdfast is unreachable. Another failure would lose quorum.",
                 {"node": str(number)})


def disk(free: int) -> Alert:
    return Alert("HoldfastDiskNearlyFull", WARNING,
                 f"The mail queue's disk on mx2:7080 has {free}GiB free. The node refuses mail when only the "
                 "reserve is left.", node(2))


# What is so, and all that fires then.
CASES: dict[str, tuple[World, list[Alert]]] = {
    "a healthy node": (World(1), []),
    "a healthy cluster of three": (World(3), []),
    "a healthy cluster of five": (World(5), []),
    "a cluster that was just started, without mail": (fresh(), []),
    "one node, and it is down": (World(1, (1,)), [DOWN]),
    "all of three are down": (World(3, (1, 2, 3)), [DOWN]),
    "one of three is dead": (World(3, (3,)), [missing(3)]),
    "one of three is cut off, but not from Prometheus": (cut_off(), [missing(3)]),
    "two of five are dead": (World(5, (4, 5)), [missing(4), missing(5)]),
    "one of five is dead": (World(5, (4,)), [
        Alert("HoldfastNodeMissing", WARNING,
              "Node 4 of holdfast is unreachable. Further failures tolerated: 1.", {"node": "4"})]),
    "two of three are dead": (World(3, (1, 2)), [
        Alert("HoldfastNoLeader", CRITICAL,
              "No quorum: 13 groups of holdfast have no leader. Start the nodes that are down.")]),
    "one does not answer Prometheus": (unwatched(), [
        Alert("HoldfastNodeNotWatched", WARNING,
              "Prometheus gets no answer from mx2:7080, although its peers reach it. Mail is flowing.")]),
    "a replica lags": (World().put("holdfast_replication_lag_entries", 5000, node=2), [
        Alert("HoldfastReplicationLag", WARNING,
              "Node 2 of holdfast is 5000 log entries behind. Check its disk and its links.", {"node": "2"})]),
    "a dead node lags": (World(3, (3,)).put("holdfast_replication_lag_entries", 5000, node=3), [missing(3)]),
    "a replica is stalled": (
        World().put("holdfast_replication_lag_entries", 5000, node=2).put("holdfast_replication_stalled", 1, node=2), [
            Alert("HoldfastReplicationStalled", CRITICAL,
                  "Node 2 of holdfast is running, but its replication is stalled. It does not count towards fault "
                  "tolerance.", {"node": "2"})]),
    "two nodes are drained": (World().put("holdfast_redundancy_lost", 1), [
        Alert("HoldfastRedundancyLost", CRITICAL,
              "Another failure could stop the mail of holdfast. Run holdfast overview.")]),
    "a node keeps crashing": (World().put("holdfast_node_problems", 1, 2, kind="crashes"), [
        Alert("HoldfastNodeCrashes", WARNING, "mx2:7080 has crashed at least three times within an hour.", node(2))]),
    "a node could not reconnect": (World().put("holdfast_node_problems", 1, 2, kind="peer_certificate"), [
        Alert("HoldfastRestartWouldFail", CRITICAL,
              "mx2:7080 would not start or reconnect after a restart. Run holdfast doctor.", node(2))]),
    "a rebuild stalls": (World().put("holdfast_rebuild_steps_left", 3, node=2), [
        Alert("HoldfastRebuildStalled", CRITICAL,
              "The rebuild of node 2 of holdfast has made no progress for 15 minutes.", {"node": "2"})]),
    "histories differ": (World().put("holdfast_peers_diverged", 1).put("holdfast_replication_stalled", 1, node=1), [
        Alert("HoldfastReplicasDiverged", CRITICAL,
              "Nodes of holdfast have different histories, and some accepted mail may not be delivered. Keep all "
              "data directories.")]),
    "old nodes return after a recovery": (World().put("holdfast_node_problems", 1, 2, kind="cluster_split"), [
        Alert("HoldfastClusterSplit", CRITICAL,
              "Nodes of holdfast from before a recovery are running again, and may have the only copy of some mail. "
              "Keep all data directories.")]),
    "one can't keep up": (World().put("holdfast_overloaded", 1, 2), [
        Alert("HoldfastOverloaded", WARNING,
              "Overloaded nodes of holdfast: 1. Their groups move to other nodes.")]),
    "a disk fills up": (World().put("holdfast_disk_free_bytes", 5 * GIB, 2), [disk(5)]),
    "a disk is full": (full_disk(), [disk(1)]),
    "a store is damaged": (World().put("holdfast_scrub_unrepaired", 1, 2), [
        Alert("HoldfastStoreDamaged", CRITICAL,
              "The store of mx2:7080 has damage that could not be repaired. Run `holdfast cluster scrub --watch`.",
              node(2))]),
    "a store was repaired": (World().put("holdfast_scrub_repaired_total", "0x30 1x270", 2), [
        Alert("HoldfastStoreRepaired", WARNING,
              "A scrub has repaired damaged data on mx2:7080. Check its disk.",
              node(2))]),
    "a scrub fails": (World().put("holdfast_scrub_behind", 1, 2), [
        Alert("HoldfastScrubBehind", WARNING,
              "The scrub of mx2:7080 fails or is too slow, so damage may go unnoticed.",
              node(2))]),
    "a backup fails": (World().put("holdfast_backup_failing", 1, 2), [
        Alert("HoldfastBackupFailing", WARNING, "The nightly backup of mx2:7080 fails. `holdfast status` shows why.",
              node(2))]),
    "a clock is wrong": (World().put("holdfast_clock_ahead_seconds", -75, 2).put("holdfast_ready", 0, 2), [
        Alert("HoldfastClockOff", WARNING,
              "The clock of mx2:7080 is 1m 15s off the other nodes'. At 30 seconds the node refuses mail.",
              node(2))]),
    "one certificate on all nodes ends": (World().put("holdfast_certificate_days_left", 9.7, use="smtp")
                                          .put("holdfast_certificate_warning_days", 14, use="smtp"), [
        Alert("HoldfastCertificateEnds", WARNING,
              "The smtp certificate expires in 10 days on mx1:7080 mx2:7080 mx3:7080.", {"use": "smtp"})]),
    "a short-lived certificate is not due": (World().put("holdfast_certificate_days_left", 2, use="smtp")
                                             .put("holdfast_certificate_warning_days", 1.5, use="smtp"), []),
    "a node certificate is due": (World().put("holdfast_certificate_days_left", 59, 2, use="cluster")
                                  .put("holdfast_certificate_warning_days", 60, use="cluster"), [
        Alert("HoldfastCertificateEnds", WARNING,
              "The cluster certificate expires in 59 days on mx2:7080.", {"use": "cluster"})]),
    "a node has no certificate": (World().put("holdfast_certificate_missing", 1, 2), [
        Alert("HoldfastCertificateMissing", WARNING,
              "mx2:7080 has no TLS certificate for its hostname. `holdfast status` there gives the next step.",
              node(2))]),
    "a node's certificate is over": (World().put("holdfast_certificate_days_left", -1, 2, use="cluster")
                                     .put("holdfast_certificate_warning_days", 60, use="cluster"), [
        Alert("HoldfastCertificateEnds", CRITICAL,
              "The cluster certificate has expired on mx2:7080.", {"use": "cluster"})]),
    "an ACME order fails": (World().put("holdfast_acme_names_failing", 1), [
        Alert("HoldfastAcmeFailing", WARNING,
              "ACME fails to obtain or renew a certificate of holdfast. `holdfast acme status` gives the reason.")]),
    "no node takes mail": (World().put("holdfast_ready", 0), [
        Alert("HoldfastNoMailTaken", CRITICAL,
              "No node of holdfast accepts mail. `holdfast status` on any node gives the reason.")]),
    "a node was drained and forgotten": (World().put("holdfast_ready", 0, 2), [
        Alert("HoldfastNodeTakesNoMail", WARNING,
              "mx2:7080 refuses mail; it may still be drained. `holdfast status` on it gives the reason.", node(2))]),
    "mail can't be stored": (World().put("holdfast_refused_total", "0+3x300", 1, reason="failed"), [
        Alert("HoldfastMailRefused", CRITICAL,
              "holdfast deferred clients because it cannot store their mail: 15 times in 5 minutes.")]),
    "a moment without a leader": (World().put("holdfast_refused_total", "0x82 90+0x20", 1, reason="failed"), []),
    "clients make mistakes": (World().put("holdfast_refused_total", "0+50x300", 1, reason="unknown_recipient"), []),
    "a user was stopped by a node": (World().put("holdfast_user_stopped", 1, user="billing", by="node"), [
        Alert("HoldfastUserStopped", WARNING,
              "User billing of holdfast was paused for unknown recipients. Its password may be stolen.",
              {"user": "billing"})]),
    "an operator stopped a user": (World().put("holdfast_user_stopped", 1, user="billing", by="operator"), []),
    "nothing leaves": (stuck(), [
        Alert("HoldfastNothingDelivered", CRITICAL,
              "holdfast accepts mail but has delivered none for 30 minutes; 7 recipients are queued.")]),
    "a quiet night, with mail to dead domains": (fresh().put("holdfast_queue_recipients", 30), []),
    "mail to a large receiver waits": (World().put("holdfast_provider_recipients", 90, 3, provider="google"), [
        Alert("HoldfastMailWaits", WARNING,
              "Mail to google is delayed, the oldest for 1h 23m 20s.", {"provider": "google"})]),
    "a bad list": (World().put("holdfast_bounces_total", "0+20x300", 1), [
        Alert("HoldfastManyRefused", WARNING,
              "Receivers rejected 10.89% of the mail of holdfast in the last hour. A bounce rate over 5 % "
              "harms your reputation.")]),
    "a small relay's only message is refused": (
        fresh().put("holdfast_bounces_total", "0x70 1+0x200", 1), []),
    "mail fails unreported": (World().put("holdfast_unreported_recipients", 2, kind="failed"), [
        Alert("HoldfastMailUnreported", WARNING,
              "Mail has failed, and its sender was not told. See `holdfast kept list --unreported`.")]),
    "mail is quarantined": (World().put("holdfast_quarantined_recipients", 1), [
        Alert("HoldfastMailQuarantined", WARNING,
              "Mail is quarantined. See `holdfast queue list --state held`.")]),
    "hosted mail is about to expire": (World().put("holdfast_expiring_recipients", 1), [
        Alert("HoldfastHostedMailExpiring", WARNING,
              "Mail for a hosted domain expires soon. See `holdfast status`.")]),
    "a hosted mailbox is full": (World().put("holdfast_mailbox_full_recipients", 1), [
        Alert("HoldfastHostedMailboxFull", WARNING,
              "Mail for a hosted domain waits for a full mailbox. See `holdfast status`.")]),
    "unreported mail is evicted": (World().put("holdfast_unreported_evicted_timestamp_seconds", 60), [
        Alert("HoldfastUnreportedEvicted", WARNING,
              "Failed mail was evicted from a full disk, and its sender was not told.")]),
    "kept copies are evicted": (World().put("holdfast_kept_evicted_bytes_total", "0x30 9000000x270"), [
        Alert("HoldfastKeptCopiesEvicted", WARNING,
              "Kept copies were evicted from a full disk, so less mail can be redelivered. "
              "See `holdfast kept show`.")]),
    "a primary refuses spam": (World().put("holdfast_unreported_recipients", 900, kind="spam"), []),
    "a receiver refuses us": (World().put("holdfast_pause_seconds_left", 7000, mail="big.example", by="node"), [
        Alert("HoldfastReceiverRefusesUs", WARNING,
              "Delivery is paused because a receiver rejects all mail: big.example. See `holdfast status`.",
              {"mail": "big.example"})]),
    "a primary is down": (primary_down(20), [
        Alert("HoldfastPrimaryDown", WARNING,
              "The primary [mail.example] is down. Its first queued message expires in 20d 0h 0m 0s.", PRIMARY)]),
    "a primary's mail expires tomorrow": (primary_down(1), [
        Alert("HoldfastPrimaryDown", CRITICAL,
              "The primary [mail.example] is down. Its first queued message expires in 1d 0h 0m 0s.", PRIMARY)]),
    "most primaries fail together": (primary_down(20).put("holdfast_primaries_network_suspected", 1), [
        Alert("HoldfastPrimariesFailTogether", CRITICAL,
              "Most primaries of holdfast fail at once. Check its network and DNS; the contacts were not told.")]),
    "hosted domains are not ready": (World().put("holdfast_readiness_problems", 2), [
        Alert("HoldfastDomainsNotReady", WARNING,
              "Hosted domains of holdfast have failed the readiness check. Run `holdfast overview`.")]),
    "the copy of a directory is stale": (World().put("holdfast_directories_stale", 1), [
        Alert("HoldfastDirectoryStale", WARNING,
              "The copy of an LDAP directory in holdfast is stale. Run `holdfast directory list`.")]),
    "a primary has returned empty": (primary_down(20).put("holdfast_primary_paused_domains", 7, None, **PRIMARY), [
        Alert("HoldfastPrimaryPaused", CRITICAL,
              "The primary [mail.example] refuses known recipients. Paused domains: 7.", PRIMARY)]),
    "a primary denies relaying": (World().put("holdfast_primary_refused_domains", 2, None, **PRIMARY), [
        Alert("HoldfastPrimaryRefusesMail", CRITICAL,
              "The primary [mail.example] answers, but refuses queued mail. Domains: 2.", PRIMARY)]),
    "a mailing has paused itself": (World().put("holdfast_automatic_actions", 1, kind="mailing_pause"), [
        Alert("HoldfastMailingPaused", WARNING,
              "A mailing has paused itself, and waits to be resumed or cancelled. See `holdfast action list`.")]),
    "one node is blocklisted": (World().put("holdfast_automatic_actions", 1, kind="address_pause"), [
        Alert("HoldfastRelayRefused", WARNING,
              "A next hop refuses this relay or one of its addresses. See `holdfast action list`.")]),
    "a pool has lost its only address": (
        World().put("holdfast_pools_without_address", 1).put("holdfast_pool_addresses_unusable", 1), [
            Alert("HoldfastPoolWithoutAddress", CRITICAL,
                  "IP pools without a usable address: 1. Their mail waits, or uses the fallback pool.")]),
    "a pool has lost one of its addresses": (
        World().put("holdfast_pools_without_address", 0).put("holdfast_pool_addresses_unusable", 1), [
            Alert("HoldfastPoolAddressUnusable", WARNING,
                  "Pool addresses that no running node holds, or that several hold: 1. The others send the mail.")]),
    "a DKIM record is gone": (World().put("holdfast_dkim_records_missing", 1, domain="shop.example"), [
        Alert("HoldfastDkimRecordMissing", WARNING,
              "The DKIM record of shop.example is missing from DNS: large receivers may reject its mail.",
              {"domain": "shop.example"})]),
    "a smarthost refuses the login": (World().put("holdfast_next_hop_login_refused", 1, next_hop="smtp.example:587"), [
        Alert("HoldfastLoginRefused", CRITICAL,
              "smtp.example:587 rejects SMTP AUTH from holdfast: its mail is deferred, or takes a fallback.",
              {"next_hop": "smtp.example:587"})]),
    "one of two blocklists is disabled": (
        World().put("holdfast_blocklist_disabled", 1, list="zen").put("holdfast_blocklist_disabled", 0, list="free"), [
            Alert("HoldfastBlocklistDisabled", WARNING,
                  "The DNS blocklist zen of holdfast is disabled: the clients that it lists are accepted.",
                  {"list": "zen"})]),
    "one node cannot reach a milter": (World().put("holdfast_milters_down", 1, 2), [
        Alert("HoldfastMilterDown", WARNING,
              "mx2:7080 cannot use a milter: it defers mail, or accepts it unfiltered.", node(2))]),
    "one node cannot reach a policy server": (World().put("holdfast_policy_servers_down", 1, 2), [
        Alert("HoldfastPolicyServerDown", WARNING,
              "mx2:7080 cannot use a policy server: it defers mail, or accepts it unchecked.", node(2))]),
    "one of two webhooks is failing": (
        World().put("holdfast_webhook_failing_seconds", 1000, 2, webhook="crm")
        .put("holdfast_webhook_failing_seconds", 60, 3, webhook="shop"), [
            Alert("HoldfastWebhookFailing", WARNING,
                  "The webhook crm of holdfast has been failing for over 15 minutes: see `holdfast webhook list`.",
                  {"webhook": "crm"})]),
    "a webhook's receiver is gone": (World().put("holdfast_webhook_gone", 1, webhook="crm"), [
        Alert("HoldfastWebhookGone", WARNING,
              "The webhook crm of holdfast is paused, because its receiver answered 410.", {"webhook": "crm"})]),
    "one of two secrets ends": (secrets(m365=29.2, ses=200), [
        Alert("HoldfastSecretEnds", WARNING,
              "The secret m365 of holdfast expires in 29 days: set a new value with `holdfast secret set`.",
              {"secret": "m365"})]),
    "a secret ends this week": (secrets(m365=6.2), [
        Alert("HoldfastSecretEnds", CRITICAL,
              "The secret m365 of holdfast expires in 6 days: set a new value with `holdfast secret set`.",
              {"secret": "m365"})]),
    "a secret is over": (World().put("holdfast_secret_days_left", -1, secret="m365"), [
        Alert("HoldfastSecretEnds", CRITICAL,
              "The secret m365 of holdfast has expired: set a new value with `holdfast secret set`.",
              {"secret": "m365"})]),
    "a pause of this hour": (World().put("holdfast_pause_seconds_left", 7200, mail="big.example", by="operator"), []),
}
# After a whole day of work.
LATER = 280
LATE_CASES: dict[str, tuple[World, list[Alert]]] = {
    "a pause was forgotten": (World().put("holdfast_pause_seconds_left", 7200, mail="big.example", by="operator"), [
        Alert("HoldfastStillPaused", INFO,
              "Delivery has been paused for over 4 hours: big.example. It resumes in 2h 0m 0s.",
              {"mail": "big.example"})]),
}


def anchors(path: pathlib.Path) -> set[str]:
    """What links into a page may end with, by the rules of GitHub."""
    heads = re.findall(r"^#+ (.*)$", path.read_text(), re.M)
    return {re.sub(r"[^\w\- ]", "", head.lower()).replace(" ", "-") for head in heads}


def alert_names() -> list[str]:
    return re.findall(r"^ *- alert: (\w+)$", RULES.read_text(), re.M)


def runbooks_are_there() -> str:
    text = RULES.read_text()
    links = re.findall(r"^ *runbook_url: (\S+)$", text, re.M)
    expect_equal(len(links), len(alert_names()), "alerts with a runbook")
    for link in links:
        path, _, anchor = link.removeprefix(DOCUMENTS).partition("#")
        expect(link.startswith(DOCUMENTS) and (ROOT / path).is_file(), f"no such page: {link}")
        expect(not anchor or anchor in anchors(ROOT / path), f"{path} has no section {anchor}: {anchors(ROOT / path)}")
    return f"{len(set(links))} places"


def metrics_exist() -> str:
    """Those of the rules and of the board are in the list, which tests/e2e/admin/alerts.py compares with nodes."""
    known = (ROOT / "docs/metrics.md").read_text()
    used = set()
    for name in ("alerts.yml", "grafana.json"):
        used |= set(re.findall(r"\bholdfast_\w+", (ROOT / "ops/monitoring" / name).read_text()))
    unknown = sorted(one for one in used if f"`{re.sub('_bucket$', '', one)}`" not in known)
    expect_equal(unknown, [], "metrics that docs/metrics.md doesn't have")
    return f"{len(used)} metrics"


def promtool(*arguments: str) -> str:
    run = subprocess.run([prometheus.program("promtool"), *arguments], capture_output=True, text=True, check=False)
    expect(run.returncode == 0, run.stdout + run.stderr)
    return run.stdout


def runbook_of(alert: Alert) -> str:
    rule = RULES.read_text().partition(f"- alert: {alert.name}\n")[2]
    return rule.partition("runbook_url: ")[2].partition("\n")[0]


def said(alert: Alert) -> dict[str, object]:
    return {"exp_labels": {"severity": alert.severity, "job": "holdfast", **alert.labels},
            "exp_annotations": {"summary": alert.summary, "runbook_url": runbook_of(alert)}}


def fires(world: World, alerts: list[Alert], minutes: int) -> None:
    """These and no others: ALERTS has all that fire."""
    names = sorted({alert.name for alert in alerts})
    counts = [{"labels": f'{{alertname="{name}"}}', "value": sum(one.name == name for one in alerts)} for name in names]
    test = {"interval": "1m",
            "input_series": [{"series": name, "values": value} for name, value in world.series.items()],
            "alert_rule_test": [{"eval_time": f"{minutes}m", "alertname": name,
                                 "exp_alerts": [said(one) for one in alerts if one.name == name]} for name in names],
            "promql_expr_test": [{"expr": 'count by (alertname) (ALERTS{alertstate="firing"})',
                                  "eval_time": f"{minutes}m", "exp_samples": counts}]}
    run_promtool_test(test)


def run_promtool_test(test: dict[str, object]) -> None:
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as directory:
        file = pathlib.Path(directory, "test.yml")
        # JSON is YAML, too.
        file.write_text(json.dumps({"rule_files": [str(RULES)], "evaluation_interval": "1m", "tests": [test]}))
        promtool("test", "rules", str(file))


def first_bounces_of_a_destination_are_shown() -> None:
    """A destination gets its counter when it becomes busy, so its first sample may have all of its bounces."""
    panels = json.loads((ROOT / "ops/monitoring/grafana.json").read_text())["panels"]
    query = next(one for one in panels if one["title"] == "Destinations with the most bounces")["targets"][0]["expr"]
    values = {"new.test": "_x25 40+0x5", "old.test": "7+0x30", "steady.test": "0+2x30"}
    run_promtool_test({
        "interval": "1m",
        "input_series": [{"series": f'holdfast_outcomes_total{{job="holdfast",outcome="bounced",destination="{name}"}}',
                          "values": value} for name, value in values.items()],
        "promql_expr_test": [{"expr": query.replace("$job", "holdfast").replace("$__range", "10m"), "eval_time": "30m",
                              "exp_samples": [{"labels": '{destination="new.test"}', "value": 40},
                                              {"labels": '{destination="steady.test"}', "value": 20}]}]})


def each_alert_has_a_case() -> None:
    fired = {alert.name for _, alerts in [*CASES.values(), *LATE_CASES.values()] for alert in alerts}
    expect_equal(sorted(set(alert_names()) - fired), [], "alerts that never fire here")


def main() -> int:
    counter = cases.from_arguments(__doc__)
    counter.run("the rules are valid", lambda: promtool("check", "rules", str(RULES)).split(":")[-1].strip())
    counter.run("each alert has a case", each_alert_has_a_case)
    counter.run("each alert leads to its runbook", runbooks_are_there)
    counter.run("rules and board ask for metrics that exist", metrics_exist)
    counter.run("the first bounces of a destination are shown", first_bounces_of_a_destination_are_shown)
    for minutes, some in ((LOOK, CASES), (LATER, LATE_CASES)):
        for name, (world, alerts) in some.items():
            counter.run(name, fires, world, alerts, minutes)
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
