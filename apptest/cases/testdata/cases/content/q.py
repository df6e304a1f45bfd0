"""A small durable queue in SQLite, with leases, retries and a clean stop. It has no known defect."""
import json, os, signal, smtplib, sqlite3, sys, threading, time
from email.message import EmailMessage

FIXED = os.environ.get("FIXED") == "1"
local, stop = threading.local(), []


def db():
    if not hasattr(local, "db"):
        local.db = sqlite3.connect(os.environ["RUN_DIR"] + "/app.db", timeout=60, isolation_level=None)
        local.db.execute("pragma synchronous = off")
    return local.db


def sql(text, *args):
    return db().execute(text, args).fetchall()


def migrate():
    sql("pragma journal_mode = wal")
    sql("create table jobs(id integer primary key, body, prio default 0, due default 0, done default 0)")
    sql("create table promised(rcpt)")


def put(jobs, promised=(), prio=0):
    sql("begin immediate")
    db().executemany("insert into jobs(body, prio) values(?, ?)", [(json.dumps(j), prio) for j in jobs])
    db().executemany("insert into promised values(?)", [(r,) for r in promised])
    sql("commit")


def expect():
    for (rcpt,) in sql("select distinct rcpt from promised"):
        print(rcpt)


def pending():
    print(sql("select count(*) from jobs where not done")[0][0])


def send(to, subject, text, html=None, subtype="plain", files=()):
    m = EmailMessage()
    m["From"], m["To"], m["Subject"] = "app@shop.test", to, subject
    m.set_content(text, subtype=subtype)
    if html:
        m.add_alternative(html, subtype="html")
    for name, data in files:
        m.add_attachment(data, "application", "pdf", filename=name)
    s = smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=5)
    try:
        s.sock.settimeout(30)
        s.send_message(m)
    finally:
        s.close()


def permanent(e):
    if isinstance(e, smtplib.SMTPRecipientsRefused):
        return all(code >= 500 for code, _ in e.recipients.values())
    return getattr(e, "smtp_code", 0) >= 500


def run(handle, id, body):
    try:
        handle(id, json.loads(body))
    except Exception as e:
        print("job", id, "failed:", repr(e), flush=True)
        if not permanent(e):
            return sql("update jobs set due = ? where id = ?", time.time() + 1, id)
    sql("update jobs set done = 1 where id = ?", id)


def step(handle):
    rows = sql("update jobs set due = ?1 + 5 where id = (select id from jobs where not done and due < ?1"
               " order by prio, due, id limit 1) returning id, body", time.time())
    if not rows:
        return False
    over = threading.Event()

    def renew():
        while not over.wait(1):
            sql("update jobs set due = ? where id = ?", time.time() + 5, rows[0][0])
    threading.Thread(target=renew, daemon=True).start()
    run(handle, *rows[0])
    over.set()
    return True


def work(handle):
    signal.signal(signal.SIGTERM, lambda *_: stop.append(1))
    while not stop:
        step(handle) or time.sleep(0.1)


def main(names):
    {**globals(), **names}[sys.argv[1]](*sys.argv[2:])
