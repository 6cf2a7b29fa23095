"""Whether status warns of a problem, and which of the shipped alerts fire for it."""

import json
import os
import re
import subprocess

from lab.monitoring.watching import WEB, expect, host, request, scrape, total
from cluster import wait_for

HOST = os.uname().nodename


def firing(cluster):
    return alerts_for({hint.id: request(host(hint), "/metrics")[1] for hint in cluster.of("hint") if hint.running()}, cluster.root)


def alerts_for(metrics, directory):
    """{(alert, code, culprit)} if each instance's metrics stay as they are."""
    series = []
    for instance, text in metrics.items():
        for line in text.splitlines():
            name, _, value = line.rpartition(" ")
            if line[0] != "#" and "_bucket{" not in name:
                name = name.replace("{", f'{{instance="{instance}",', 1) if "{" in name else f'{name}{{instance="{instance}"}}'
                series.append({"series": name, "values": f"{float(value):f}+0x5"})
    asked = {"expr": 'count by (alertname, code, culprit) (ALERTS{alertstate="firing"})', "eval_time": "20m", "exp_samples": []}
    with open(f"{directory}/test.yml", "w") as f:
        json.dump({"rule_files": [f"{WEB}/prometheus-rules.yml"], "evaluation_interval": "4m",
                   "tests": [{"interval": "4m", "input_series": series, "promql_expr_test": [asked]}]}, f)
    done = subprocess.run(["promtool", "test", "rules", f.name], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    expect(done.returncode == 0 or "got:" in done.stdout, done.stdout)
    found = [dict(re.findall(r'(\w+)="([^"]*)"', labels)) for labels in re.findall(r'\{(alertname=.*?")\}', done.stdout)]
    return {(a["alertname"], a.get("code"), a.get("culprit")) for a in found}


def headline(cluster):
    return json.loads(cluster.distcloud("--json", "top"))["sentence"]


def rings(cluster, alert, code, culprit):
    """Returns the status, and all alerts."""
    def has_it():
        status = cluster.status()
        return (code, culprit) in {(c["code"], c["culprit"]) for c in status["checks"]} and status
    wait_for(f"the metrics to have {code} of {culprit}", lambda: all(
        total(scrape(hint), "problem", code=code, culprit=culprit) for hint in cluster.of("hint") if hint.running()), 60, 0.3)
    status = wait_for(f"status to have {code} of {culprit}", has_it, 60, 0.3)
    alerts = wait_for(f"{code} of {culprit} to fire Distcloud{alert}",
                      lambda: (f"Distcloud{alert}", code, culprit) in (found := firing(cluster)) and found, 60, 1)
    wait_for(f"top not to say that all is well beside {code}", lambda: "All is well" not in headline(cluster), 60, 0.3)
    return status, alerts


def find_check(cluster, code, server, words):
    return next((c for c in cluster.status()["checks"] if (c["code"], c["server"]) == (code, server.id) and words in c["text"]), None)


def warns(cluster, code, server, words):
    """In the metrics, the status and the page. Returns the remedy."""
    def on_page():
        overview = json.loads(request(host(cluster.of("hint")[0]), "/overview.json")[1] or "{}")
        return any(f"server {server.id} on " in text and words in text
                   for text in overview.get("warnings", []) + overview.get("monitor_warnings", []))
    rings(cluster, "Warning", code, f"{server.kind} server {server.id} on {server.options.get('machine', HOST)}")
    wait_for(f"{code} with '{words}' on the page", on_page, 60, 0.3)
    return wait_for(f"{code} with '{words}' in the status", lambda: find_check(cluster, code, server, words), 60, 0.3)["remedy"]
