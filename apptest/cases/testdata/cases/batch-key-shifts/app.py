"""Defect: the batch is whatever waits, and its key is the first id. A retry has the same key and more emails."""
import json, os, signal, sqlite3, sys, time, urllib.error, urllib.request

FIXED = os.environ.get("FIXED") == "1"
db = sqlite3.connect(os.environ["RUN_DIR"] + "/shop.db", timeout=30, isolation_level=None)


def migrate():
    db.execute("create table outbox(id integer primary key, rcpt, batch, done default 0)")


def order(n, rcpt):
    db.execute("insert into outbox(id, rcpt) values(?, ?)", (n, rcpt))
    time.sleep(0.2)  # customers do not all come at once


def next_batch():
    if not (FIXED and db.execute("select 1 from outbox where not done and batch").fetchall()):
        db.execute("update outbox set batch = (select min(id) from outbox where not done) where not done")
    return db.execute("select id, rcpt from outbox where not done and batch order by id").fetchall()


def send(rows):
    headers = {"Authorization": "Bearer " + os.environ["RESEND_API_KEY"], "Content-Type": "application/json"}
    if FIXED or os.environ.get("KEY") != "none":
        headers["Idempotency-Key"] = f"receipts-{rows[0][0]}"
    body = [{"from": "shop@shop.test", "to": rcpt, "subject": f"Receipt for order {n}", "text": "Thank you."} for n, rcpt in rows]
    urllib.request.urlopen(urllib.request.Request(os.environ["RESEND_BASE_URL"] + "/emails/batch", json.dumps(body).encode(), headers), timeout=30).read()


def worker():
    stop = []
    signal.signal(signal.SIGTERM, lambda *_: stop.append(1))
    while not stop:
        try:
            if rows := next_batch():
                send(rows)
                db.execute("update outbox set done = 1 where batch = ?", rows[0][:1])
            time.sleep(0.3)
        except OSError as e:
            print("send failed:", repr(e), e.read() if isinstance(e, urllib.error.HTTPError) else "", flush=True)
            time.sleep(3)


globals()[sys.argv[1]](*sys.argv[2:])
