"""An outbox that calls the providers by their real host names. $WAYS says how each order is announced.

Without FIXED, one job sends all messages of an order, and nobody reads the results of a batch.
"""
import json, os, signal, smtplib, sqlite3, sys, time, urllib.error, urllib.parse, urllib.request

db = sqlite3.connect(os.environ["RUN_DIR"] + "/shop.db", timeout=30, isolation_level=None)
FIXED, WAYS = os.environ.get("FIXED"), os.environ["WAYS"].split()


def migrate():
    db.execute("create table outbox(id integer primary key, n, email, phone, ways, due default 0)")


def order():
    jobs = WAYS if FIXED else [" ".join(WAYS)]
    db.execute("begin")
    db.executemany("insert into outbox(n, email, phone, ways) values(?, ?, ?, ?)", [(os.environ["N"], os.environ["EMAIL"], os.environ["PHONE"], j) for j in jobs])
    db.execute("commit")


def post(url, body, kind="application/json"):
    headers = {"Content-Type": kind, "Authorization": "Basic QUMwOnNlY3JldA==", "X-Postmark-Server-Token": "secret"}
    return urllib.request.urlopen(urllib.request.Request(url, body.encode(), headers), timeout=30).read()


def smtp(n, email, _):
    with smtplib.SMTP("smtp.sendgrid.net", 587, "shop.test", 30) as s:
        s.sendmail("shop@shop.test", email, f"Subject: Order {n}\r\n\r\nThank you")


def ses(n, email, _):
    content = {"Simple": {"Subject": {"Data": f"Order {n}"}, "Body": {"Text": {"Data": "Thank you"}}}}
    post("https://email.eu-north-1.amazonaws.com/v2/email/outbound-emails",
         json.dumps({"FromEmailAddress": "shop@shop.test", "Destination": {"ToAddresses": [email]}, "Content": content}))


def sms(n, _, phone):
    post("https://api.twilio.com/2010-04-01/Accounts/AC0/Messages.json",
         urllib.parse.urlencode({"To": phone, "From": "+15005550006", "Body": f"Order {n}"}), "application/x-www-form-urlencoded")


def failover(*job):
    try:
        ses(*job)
    except OSError:
        smtp(*job)


def batch(rows):
    emails = [{"From": "shop@shop.test", "To": email, "Subject": f"Order {n}", "TextBody": "Thank you"} for _, n, email, _, _ in rows]
    results = json.loads(post("https://api.postmarkapp.com/email/batch", json.dumps(emails)))
    return [row for row, result in zip(rows, results) if not FIXED or result["ErrorCode"] in (0, 300, 406)]


def single(rows):
    for way in rows[0][4].split():
        try:
            globals()[way](*rows[0][1:4])
        except urllib.error.HTTPError as e:
            if e.code != 400:
                raise
    return rows


def worker():
    stop = []
    signal.signal(signal.SIGTERM, lambda *_: stop.append(1))
    send, most = (batch, 10) if WAYS == ["batch"] else (single, 1)
    while not stop:
        rows = db.execute("update outbox set due = ?1 + 3 where id in (select id from outbox where due < ?1 order by id limit ?2)"
                          " returning id, n, email, phone, ways", (time.time(), most)).fetchall()
        try:
            db.executemany("delete from outbox where id = ?", [row[:1] for row in (send(rows) if rows else [])])
        except Exception as e:
            print("send failed:", repr(e), flush=True)
        if len(rows) < most:
            time.sleep(0.5)


globals()[sys.argv[1]]()
