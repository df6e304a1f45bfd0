#!/usr/bin/env python3
"""Shows what real mail clients report after each fault: `make clients` writes docs/fakes/smtp-clients.md.

For each fault and client, one email goes to the fake SMTP server, and the fault is injected once. The cell is what the client
reported to its caller. It is bold if the ledger says otherwise.

Needs Go, Node with npm and, for Postfix, root. On Debian: apt-get install nodejs npm postfix (its service may stay off:
Postfix runs here from a configuration of its own and listens on no port).
"""
import json
import pathlib
import re
import smtplib
import subprocess
import tempfile
import time
import urllib.request

TIMEOUT = 2  # seconds, for every client that has one
DROP = {"kind": "drop"}

FAULTS = [  # name, whether the fault leaves a stored email, stage, action
    ("none", True, None, None),
    ("closed before the greeting", False, "connect", DROP),
    ("greeted with 554", False, "connect", {"kind": "reply", "code": 554}),
    ("closed at EHLO", False, "ehlo", DROP),
    ("451 to MAIL", False, "mail", {"kind": "reply", "code": 451}),
    ("451 to RCPT", False, "rcpt", {"kind": "reply", "code": 451}),
    ("550 to RCPT", False, "rcpt", {"kind": "reply", "code": 550}),
    ("451 to DATA", False, "data", {"kind": "reply", "code": 451}),
    ("closed inside the body", False, "body", DROP),
    ("451 to the dot", False, "dot", {"kind": "reply", "code": 451}),
    ("554 to the dot", False, "dot", {"kind": "reply", "code": 554}),
    ("closed after the dot", False, "dot", DROP),
    ("stored, closed without the 250", True, "stored", DROP),
    ("stored, reset without the 250", True, "stored", {"kind": "reset"}),
    ("stored, no 250 for 6 seconds", True, "stored", {"kind": "hang", "for": "6s"}),
    ("stored, 250 cut in its text", True, "stored", {"kind": "cut", "bytes": 9}),
    ("stored, garbage for the 250", True, "stored", {"kind": "garbage"}),
    ("stored, 451 (lie)", True, "stored", {"kind": "reply", "code": 451}),
    ("not stored, 250 (lie)", False, "dot", {"kind": "reply", "code": 250}),
    ("stored, 250, then closed", True, "replied", DROP),
    ("stored, 250, closed at QUIT", True, "quit", DROP),
    ("stored, 250, garbage to QUIT", True, "quit", {"kind": "garbage"}),
]

MAIL = "From: a@x.test\r\nTo: {0}\r\nSubject: x\r\nMessage-ID: <{0}>\r\nX-Dedupe-Key: {0}\r\n\r\nHello.\r\n"


# A client returns "sent", or "failed" with a reply code or its own words.

def python_smtplib(port, to):
    try:
        with smtplib.SMTP("127.0.0.1", port, timeout=TIMEOUT) as s:
            s.sendmail("a@x.test", [to], MAIL.format(to))
        return "sent"
    except smtplib.SMTPRecipientsRefused as e:
        return f"failed {e.recipients[to][0]}"
    except smtplib.SMTPResponseException as e:
        return f"failed {e.smtp_code}" if e.smtp_code > 0 else f"failed: {type(e).__name__}"
    except OSError as e:
        return f"failed: {type(e).__name__}"


GO = """package main
import ("fmt"; "net/smtp"; "net/textproto"; "os")
func main() {
	err := smtp.SendMail("127.0.0.1:"+os.Args[1], nil, "a@x.test", os.Args[2:3], []byte(os.Args[3]))
	if e, ok := err.(*textproto.Error); ok { fmt.Print("failed ", e.Code) } else if err != nil { fmt.Print("failed: ", err) } else { fmt.Print("sent") }
}"""

NODE = """const [port, to, raw, pool] = process.argv.slice(2), timeout = %d;
const t = require('nodemailer').createTransport({ host: '127.0.0.1', port, ignoreTLS: true, pool: !!pool,
  connectionTimeout: timeout, greetingTimeout: timeout, socketTimeout: timeout });
t.sendMail({ envelope: { from: 'a@x.test', to }, raw }).then(() => 'sent', e => 'failed' + (e.responseCode ? ' ' + e.responseCode : ': ' + e.code))
  .then(said => { console.log(said); t.close(); });""" % (TIMEOUT * 1000)


def program(*command, more=()):
    """A client that runs as a process for each email."""
    def send(port, to):
        said = subprocess.run([*command, str(port), to, MAIL.format(to), *more], capture_output=True, text=True, check=True).stdout.strip()
        return re.sub(r"(read|write) tcp \S+: (\w+: )?|: \".*", "", said)  # without addresses and quoted replies
    return send


MAIN_CF = """compatibility_level = 3.6
queue_directory = {0}/spool
data_directory = {0}/data
maillog_file = {0}/log
maillog_file_prefixes = {0}
alternate_config_directories = {0}
myhostname = postfix.test
mydestination =
relayhost = [127.0.0.1]:{1}
smtp_host_lookup = native
notify_classes =
minimal_backoff_time = 1s
queue_run_delay = 1s
default_destination_concurrency_failed_cohort_limit = 0
""" + "".join(f"smtp_{t}_timeout = {TIMEOUT}s\n" for t in
              ["connect", "helo", "mail", "rcpt", "data_init", "data_xfer", "data_done", "quit"])
MASTER_CF = """pickup unix n - n 1 1 pickup
cleanup unix n - n - 0 cleanup
qmgr unix n - n 1 1 qmgr
rewrite unix - - n - - trivial-rewrite
bounce unix - - n - 0 bounce
defer unix - - n - 0 bounce
smtp unix - - n - - smtp
retry unix - - n - - error
postlog unix-dgram n - n - 1 postlogd
"""


def postfix(root, port):
    """Starts Postfix as a relay to the fake. It reports in its log, and sends again by itself."""
    for name in ["spool", "data"]:
        (root / name).mkdir(parents=True)
    root.parent.chmod(0o755)  # its daemons run as another user
    subprocess.run(["chown", "postfix", root / "data"], check=True)
    (root / "main.cf").write_text(MAIN_CF.format(root, port))
    (root / "master.cf").write_text(MASTER_CF)
    subprocess.run(["postfix", "-c", root, "start"], check=True, capture_output=True)

    def send(_, to):
        subprocess.run(["sendmail", "-C", root, "-i", "-f", "<>", to], input=MAIL.format(to).replace("\r", ""), text=True, check=True)
        while True:
            said = re.findall(rf"to=<{to}>.* status=(\w+) \((?:.*said: (\d+))?", (root / "log").read_text())
            if said and said[-1][0] != "deferred":
                status, code = said[0]
                return "sent" if status == "sent" else f"failed {code}" if code else f"failed: {status}"
            time.sleep(0.2)
    return send


class Fake:
    """The fake SMTP server, through its command line and control API."""

    def __init__(self, binary):
        self.process = subprocess.Popen([binary, "fake", "smtp", "--smtp", "127.0.0.1:0", "--http", "127.0.0.1:0"], stdout=subprocess.PIPE, text=True)
        self.port = int(self.process.stdout.readline().rsplit(":", 1)[1])
        self.url = self.process.stdout.readline().split()[1]

    def call(self, path, body=None):
        data = None if body is None else json.dumps(body).encode()
        with urllib.request.urlopen(urllib.request.Request(self.url + path, data)) as r:
            return json.loads(r.read() or "null")

    def cell(self, send, to, fault):
        _, stored, stage, action = fault
        self.call("reset", {"rules": True})
        if action:
            self.call("rules", {"action": {"stage": stage, **action}, "count": 1})
        said = send(self.port, to)
        while self.call("ledger")["running"]:
            time.sleep(0.05)
        if action and not self.call("rules")["rules"][0]["injected"]:
            return "–"
        copies = self.call("verdict?key=" + to)["copies"]
        if copies == 0 if said == "sent" else stored:
            said = f"**{said}**"
        sessions = {s["id"] for s in self.call("sessions")["sessions"] if s["last"] or s.get("fault")}
        sessions |= {row["session"] for row in self.call("ledger")["rows"]}
        return said + (f" ×{copies}" if copies > 1 else "") + (f", {len(sessions)} connections" if len(sessions) > 1 else "")


def main():
    with tempfile.TemporaryDirectory() as tmp:
        tmp = pathlib.Path(tmp)
        (tmp / "client.go").write_text(GO)
        (tmp / "client.js").write_text(NODE)
        subprocess.run(["go", "build", "-o", tmp, "./cmd/mailproof"], check=True)
        subprocess.run(["go", "build", "-o", tmp / "go-client", tmp / "client.go"], check=True)
        subprocess.run(["npm", "install", "--no-audit", "--no-fund", "--silent", "--prefix", tmp, "nodemailer@11.4.4"], check=True)
        fake = Fake(tmp / "mailproof")
        try:
            clients = {
                "Go net/smtp": program(tmp / "go-client"),
                "Python smtplib": python_smtplib,
                "nodemailer": program("node", tmp / "client.js"),
                "nodemailer, pool": program("node", tmp / "client.js", more=["pool"]),
                "Postfix": postfix(tmp / "postfix", fake.port),
            }
            table = [f"| fault | stored | {' | '.join(clients)} |", f"|---|---|{'---|' * len(clients)}"]
            for n, fault in enumerate(FAULTS):
                cells = [fake.cell(send, f"m{n}-{i}@x.test", fault) for i, send in enumerate(clients.values())]
                table.append(f"| {fault[0]} | {'yes' if fault[1] else 'no'} | {' | '.join(cells)} |")
                print(table[-1], flush=True)
        finally:
            fake.process.terminate()
            fake.process.wait()
            subprocess.run(["postfix", "-c", tmp / "postfix", "stop"], capture_output=True)
    subprocess.run(["go", "run", "./internal/docgen/measured", "docs/fakes/smtp-clients.md"], input="\n".join(table).encode(), check=True)


if __name__ == "__main__":
    main()
