"""A shop that sends one email for each order. It is correct with all switches, unless DEFECT plants one.

Usage: shop.py order EMAIL | pending | worker | scheduler. draw.go explains the switches.
What it really does goes to $RUN_DIR/truth.jsonl, which mailproof does not read.
"""

import http.client
import json
import os
import queue
import signal
import smtplib
import socket
import sqlite3
import sys
import threading
import time
from typing import Any

ENV = os.environ
DEFECT = ENV["DEFECT"]
TIMEOUT = 3 if DEFECT == "short-timeout" else float(ENV["MAIL_TIMEOUT"])
REDIS_TIMEOUT = float(ENV["REDIS_TIMEOUT"])
BATCH = int(ENV["BATCH"])
RETRY_DELAY = 1
QUEUE_ERRORS = (OSError, sqlite3.Error)


def log(event: str, to: str) -> None:
    line = {"at": time.clock_gettime_ns(time.CLOCK_MONOTONIC_RAW), "pid": os.getpid(), "event": event, "to": to}
    with open(ENV["RUN_DIR"] + "/truth.jsonl", "a") as file:
        file.write(json.dumps(line) + "\n")


class Outbox:
    """A job is an address. It is due at some time, or leased since some time."""

    def __init__(self) -> None:
        self.db = sqlite3.connect(ENV["RUN_DIR"] + "/shop.db", isolation_level=None, timeout=60, check_same_thread=False)
        self.lock = threading.Lock()
        self.run("PRAGMA synchronous = OFF")
        self.run("CREATE TABLE IF NOT EXISTS outbox (email TEXT PRIMARY KEY, state TEXT, at REAL)")

    def run(self, sql: str, *values: object) -> list[Any]:
        with self.lock:
            return [row[0] for row in self.db.execute(sql, values).fetchall()]

    def put(self, email: str, state: str, at: float) -> None:
        self.run("INSERT OR REPLACE INTO outbox VALUES (?, ?, ?)", email, state, at)

    def move(self, old: str, new: str, until: float, limit: int) -> list[str]:
        oldest = "SELECT email FROM outbox WHERE state = ? AND at <= ? ORDER BY at LIMIT ?"
        sql = f"UPDATE outbox SET state = ?, at = ? WHERE email IN ({oldest}) RETURNING email"
        return self.run(sql, new, time.time(), old, until, limit)

    def remove(self, email: str) -> None:
        self.run("DELETE FROM outbox WHERE email = ?", email)

    def count(self) -> int:
        return self.run("SELECT count(*) FROM outbox")[0]


class Redis:
    """The same in two sorted sets."""

    def __init__(self) -> None:
        self.stream: Any = None
        self.lock = threading.Lock()

    def run(self, script: str, *values: object) -> Any:
        words = [str(word) for word in ("EVAL", script, 0, *values)]
        with self.lock:
            try:
                if self.stream is None:
                    address = (ENV["REDIS_HOST"], int(ENV["REDIS_PORT"]))
                    self.stream = socket.create_connection(address, REDIS_TIMEOUT).makefile("rw", newline="")
                self.stream.write(f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words))
                self.stream.flush()
                return self.reply()
            except OSError:
                self.stream = None
                raise

    def reply(self) -> Any:
        line = self.stream.readline().strip()
        if line.startswith(":"):
            return int(line[1:])
        if line.startswith("$"):
            return self.stream.readline().strip()
        if line.startswith("*"):
            return [self.reply() for _ in range(int(line[1:]))]
        raise OSError(f"Redis: {line or 'connection closed'}")

    def put(self, email: str, state: str, at: float) -> None:
        self.run("redis.call('ZREM', 'leased', ARGV[1]) return redis.call('ZADD', ARGV[2], ARGV[3], ARGV[1])", email, state, at)

    def move(self, old: str, new: str, until: float, limit: int) -> list[str]:
        script = """local jobs = redis.call('ZRANGEBYSCORE', ARGV[1], 0, ARGV[3], 'LIMIT', 0, ARGV[4])
            for _, job in ipairs(jobs) do redis.call('ZREM', ARGV[1], job) redis.call('ZADD', ARGV[2], ARGV[5], job) end
            return jobs"""
        return self.run(script, old, new, until, limit, time.time())

    def remove(self, email: str) -> None:
        self.run("return redis.call('ZREM', 'due', ARGV[1]) + redis.call('ZREM', 'leased', ARGV[1])", email)

    def count(self) -> int:
        return self.run("return redis.call('ZCARD', 'due') + redis.call('ZCARD', 'leased')")


class Client:
    """send returns accepted, rejected (permanently), deferred (not stored) or unknown."""

    def __init__(self) -> None:
        self.connection: Any = None

    def send(self, email: str) -> str:
        try:
            outcome = self.over_smtp(email) if ENV["TRANSPORT"] == "smtp" else self.over_http(email)
        except (OSError, http.client.HTTPException):
            outcome = "unknown"
        if self.connection and (outcome != "accepted" or ENV["KEEP"] != "true"):
            self.connection.close()
            self.connection = None
        return outcome

    def over_smtp(self, email: str) -> str:
        try:
            self.connection = self.connection or smtplib.SMTP(ENV["SMTP_HOST"], int(ENV["SMTP_PORT"]), "shop.test", TIMEOUT)
            self.connection.sendmail("shop@shop.test", email, f"To: {email}\r\nSubject: Receipt\r\n\r\nThank you.")
            return "accepted"
        except smtplib.SMTPRecipientsRefused as error:
            code = error.recipients[email][0]
        except smtplib.SMTPDataError as error:
            code = error.smtp_code
        except smtplib.SMTPResponseException:  # it is about the server or the account
            return "deferred"
        return "rejected" if code >= 500 else "deferred"

    def over_http(self, email: str) -> str:
        headers = {"Authorization": "Bearer " + ENV["RESEND_API_KEY"], "Content-Type": "application/json", "User-Agent": "shop"}
        body: dict[str, object] = {"subject": "Receipt"}
        if ENV["TRANSPORT"] == "resend":
            path = "/emails"
            body |= {"from": "shop@shop.test", "to": email, "text": "Thank you."}
            if DEFECT != "no-key":
                headers["Idempotency-Key"] = email
        else:
            path = "/v3/mail/send"
            body |= {"from": {"email": "shop@shop.test"}, "personalizations": [{"to": [{"email": email}]}]}
            body["content"] = [{"type": "text/plain", "value": "Thank you."}]
        self.connection = self.connection or http.client.HTTPConnection(ENV["FAKE_API_URL"].split("/")[2], timeout=TIMEOUT)
        self.connection.request("POST", path, json.dumps(body).encode(), headers)
        response = self.connection.getresponse()
        response.read()
        if response.status < 300:
            return "accepted"
        if response.status >= 500:
            return "unknown"
        return "deferred" if response.status in (408, 409, 429) else "rejected"


class Worker:
    """One thread claims jobs, and the senders send them. With BATCH, it claims more only when all are noted."""

    def __init__(self) -> None:
        self.claimed: queue.Queue[str] = queue.Queue()
        self.taken: set[str] = set()  # claimed, and not noted yet
        self.outcomes: queue.Queue[tuple[str, bool]] = queue.Queue()  # of a batch
        self.stopping = threading.Event()

    def run(self) -> None:
        if DEFECT != "exits-at-sigterm":
            signal.signal(signal.SIGTERM, lambda *_: self.stopping.set())
        senders = [threading.Thread(target=self.send_jobs) for _ in range(int(ENV["SENDERS"]))]
        for sender in senders:
            sender.start()
        while not self.stopping.is_set():
            try:
                count = self.claim(BATCH or len(senders) + int(ENV["PREFETCH"]) - len(self.taken))
                if BATCH and count:
                    self.note_batch(count)
                    continue
                if ENV["CRON"] == "true":
                    break
            except QUEUE_ERRORS as error:
                print("cannot claim:", error, flush=True)
                if DEFECT == "stops-at-error":
                    self.stopping.wait()
            time.sleep(float(ENV["POLL"]))
        for _ in senders:
            self.claimed.put("")

    def claim(self, room: int) -> int:
        emails = jobs.move("due", "leased", time.time(), max(room, 0))
        for email in emails:
            if DEFECT == "no-claim":
                jobs.put(email, "due", 0)
            if DEFECT in ("ack-first", "forgets-prefetched"):
                jobs.remove(email)
            self.taken.add(email)
            self.claimed.put(email)
        return len(emails)

    def note_batch(self, count: int) -> None:
        """Notes each outcome as it comes, while the senders go on."""
        outcomes = (self.outcomes.get() for _ in range(count))
        for email, done in list(outcomes) if DEFECT == "notes-after-batch" else outcomes:
            self.note(email, done)

    def send_jobs(self) -> None:
        client = Client()
        while email := self.claimed.get():
            if DEFECT == "forgets-prefetched":
                jobs.put(email, "leased", time.time())
            log("begun", email)
            outcome = client.send(email)
            log(outcome, email)
            done = outcome in ("accepted", "rejected") or DEFECT == "no-retry"
            if BATCH:
                self.outcomes.put((email, done))
            else:
                self.note(email, done)
            self.taken.discard(email)

    def note(self, email: str, done: bool) -> None:
        while True:
            try:
                return jobs.remove(email) if done else jobs.put(email, "due", time.time() + RETRY_DELAY)
            except QUEUE_ERRORS as error:
                print("cannot note:", error, flush=True)
                time.sleep(0.2)


def schedule() -> None:
    time.sleep(float(ENV["PHASE"]))
    while True:
        try:
            if DEFECT != "no-reclaim":
                jobs.move("leased", "due", time.time() - float(ENV["LEASE"]), 1000)
            time.sleep(float(ENV["SCHEDULER"]))
        except QUEUE_ERRORS as error:
            print("cannot reclaim:", error, flush=True)
            time.sleep(0.2)


jobs = Redis() if ENV["QUEUE"] == "redis" else Outbox()
if sys.argv[1] == "order":
    jobs.put(sys.argv[2], "due", time.time())
elif sys.argv[1] == "pending":
    print(jobs.count())
elif sys.argv[1] == "worker":
    Worker().run()
else:
    schedule()
