"""Stands in for the scheduler and the kubelet in try.sh, because the real kubelet takes over its host.

    kubelet.py DIRECTORY PODMAN...

It runs the pods of the API server in DIRECTORY/kubeconfig with Podman, and prints what happens to them. It knows what the chart
uses: variables, volumes, the probes for start and readiness, preStop, and the grace period. Each start gives a pod another
address, and its name exists only while it runs. No container starts while the file DIRECTORY/hold-POD exists.
"""

import base64
import json
import os
import re
import ssl
import subprocess
import sys
import threading
import time
import urllib.request
from pathlib import Path
from typing import Any

HOME, PODMAN = Path(sys.argv[1]), sys.argv[2:]
CONFIG = json.loads((HOME / "kubeconfig").read_text())
CLUSTER, TOKEN = CONFIG["clusters"][0]["cluster"], CONFIG["users"][0]["user"]["token"]
TLS = ssl.create_default_context(cafile=CLUSTER["certificate-authority"])
# No proxy reaches the trial's network.
WEB = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=TLS))
PAUSE = 0.5


def api(path: str, method: str = "GET", body: object = None) -> Any:
    kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
    request = urllib.request.Request(f"{CLUSTER['server']}/api/v1/namespaces/default/{path}", method=method,
                                     data=json.dumps(body).encode() if body else None,
                                     headers={"Authorization": f"Bearer {TOKEN}", "Content-Type": kind})
    with WEB.open(request) as answer:
        return json.load(answer)


def podman(*words: str, seconds: float | None = None) -> subprocess.CompletedProcess[str]:
    try:
        return subprocess.run([*PODMAN, *words], capture_output=True, text=True, timeout=seconds, check=False)
    except subprocess.TimeoutExpired:
        return subprocess.CompletedProcess(words, 1, "no answer in time", "")


def secret(name: str) -> dict[str, bytes]:
    return {key: base64.b64decode(value) for key, value in api(f"secrets/{name}")["data"].items()}


class Pod:
    def __init__(self, pod: Any) -> None:
        self.metadata, self.spec, self.name = pod["metadata"], pod["spec"], pod["metadata"]["name"]
        self.container, = self.spec["containers"]
        self.pid, self.address, self.has_started = 0, "", False
        self.is_ready: bool | None = None
        self.deleted = threading.Event()

    def tell(self, event: str, details: str = "") -> None:
        print(f"{time.strftime('%H:%M:%S')} {event} {self.name} {' '.join(details.split())}\n", end="", flush=True)

    def value(self, source: Any) -> str:
        if "secretKeyRef" in source:
            return secret(source["secretKeyRef"]["name"])[source["secretKeyRef"]["key"]].decode()
        if "resourceFieldRef" in source:
            return str(self.container["resources"]["limits"]["cpu"])
        label = re.fullmatch(r"metadata.labels\['(.*)'\]", source["fieldRef"]["fieldPath"])
        return str(self.metadata["labels"][label[1]] if label else self.name)

    def variables(self) -> dict[str, str]:
        known: dict[str, str] = {}
        for it in self.container["env"]:
            value = re.sub(r"\$\((\w+)\)", lambda name: known.get(name[1], name[0]), it.get("value", ""))
            known[it["name"]] = self.value(it["valueFrom"]) if "valueFrom" in it else value
        return known

    def volume(self, name: str) -> Path:
        volume = next(it for it in self.spec["volumes"] if it["name"] == name)
        claim = volume.get("persistentVolumeClaim")
        path = HOME / "volumes" / (claim["claimName"] if claim else f"{self.metadata['uid']}-{name}")
        path.mkdir(parents=True, exist_ok=True)
        os.chown(path, 0, self.spec["securityContext"]["fsGroup"])
        path.chmod(0o2775)
        if "configMap" in volume:
            for file, text in api(f"configmaps/{volume['configMap']['name']}")["data"].items():
                (path / file).write_text(text)
        elif "secret" in volume:
            for file, content in secret(volume["secret"]["secretName"]).items():
                (path / file).write_bytes(content)
        return path

    def start(self) -> None:
        # Otherwise a pod would have no name before it is ready.
        assert api(f"services/{self.spec['subdomain']}")["spec"]["publishNotReadyAddresses"]
        options = [f"--env={name}={value}" for name, value in self.variables().items()]
        options += [f"--volume={self.volume(it['name'])}:{it['mountPath']}:{'ro' if it.get('readOnly') else 'rw'}"
                    for it in self.container["volumeMounts"]]
        self.remove()
        started = podman("run", "--detach", "--name", self.name, "--hostname", self.name, "--network", "pods", "--network-alias",
                         f"{self.name}.{self.spec['subdomain']}.default.svc.cluster.local", "--no-healthcheck", "--read-only",
                         "--read-only-tmpfs=false", "--cap-drop", "ALL", *options, self.container["image"])
        found = podman("inspect", "--format", "{{.State.Pid}} {{.NetworkSettings.Networks.pods.IPAddress}}", self.name).stdout
        pid, _, self.address = found.strip().partition(" ")
        self.pid, self.has_started = int(pid or 0), False
        self.tell("started", started.stderr if started.returncode else self.address)

    def remove(self) -> None:
        with open(HOME / f"{self.name}.log", "a") as log:
            log.write(podman("logs", self.name).stderr if self.address or self.pid else "")
        podman("rm", "--force", "--time", "0", self.name)
        self.pid, self.address = 0, ""

    def runs(self) -> bool:
        return Path(f"/proc/{self.pid}").exists()

    def passes(self, probe: Any) -> bool:
        if "exec" in probe:
            return not podman("exec", self.name, *probe["exec"]["command"], seconds=probe["timeoutSeconds"]).returncode
        port = next(it["containerPort"] for it in self.container["ports"] if it["name"] == probe["httpGet"]["port"])
        try:
            WEB.open(f"http://{self.address}:{port}{probe['httpGet']['path']}", timeout=probe["timeoutSeconds"]).close()
        except OSError:
            return False
        return True

    def report(self, is_ready: bool) -> None:
        if is_ready != self.is_ready:
            self.is_ready = is_ready
            self.tell("ready" if is_ready else "unready")
            now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
            condition = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": now}
            api(f"pods/{self.name}/status", "PATCH", {"status": {"phase": "Running", "conditions": [condition]}})

    def run(self) -> None:
        # A pod without a node would be deleted without its grace period.
        api(f"pods/{self.name}/binding", "POST", {"metadata": {"name": self.name}, "target": {"name": "trial"}})
        while not self.deleted.wait(PAUSE):
            if not self.runs():
                self.report(False)
                if not (HOME / f"hold-{self.name}").exists():
                    self.start()
            elif self.has_started:
                self.report(self.passes(self.container["readinessProbe"]))
            elif self.passes(probe := self.container["startupProbe"]):
                self.has_started = True
            else:
                self.deleted.wait(probe["periodSeconds"])
        self.stop()
        api(f"pods/{self.name}", "DELETE", {"gracePeriodSeconds": 0})

    def stop(self) -> None:
        deadline = time.monotonic() + self.spec["terminationGracePeriodSeconds"]
        self.tell("deleted")
        if self.runs() and (hook := self.container.get("lifecycle", {}).get("preStop")):
            done = podman("exec", self.name, *hook["exec"]["command"], seconds=deadline - time.monotonic())
            self.tell("hook-failed" if done.returncode else "hook-passed", done.stdout)
        self.tell("stopping")
        podman("stop", "--time", str(max(2, int(deadline - time.monotonic()))), self.name)
        self.tell("stopped", podman("inspect", "--format", "with {{.State.ExitCode}}", self.name).stdout)
        self.remove()


def main() -> None:
    pods: dict[str, Pod] = {}
    while True:
        for it in api("pods")["items"]:
            if (uid := it["metadata"]["uid"]) not in pods:
                pods[uid] = Pod(it)
                threading.Thread(target=pods[uid].run, daemon=True).start()
            if "deletionTimestamp" in it["metadata"]:
                pods[uid].deleted.set()
        time.sleep(PAUSE)


if __name__ == "__main__":
    main()
