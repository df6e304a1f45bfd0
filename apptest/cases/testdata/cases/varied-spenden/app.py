import datetime as dt, email.policy, email.utils, fcntl, json, os, random, secrets, smtplib, sqlite3, sys, time
from email.message import EmailMessage
SENDER = "hello@spenden.example"
db = sqlite3.connect(os.environ["DB"], timeout=60, isolation_level=None)
def one(sql, *args): return db.execute(sql, args).fetchone()
def queue(to, subject, text, html=None, files=(), bcc=()):
    m = EmailMessage(policy=email.policy.SMTP.clone(cte_type="7bit"))
    m["From"], m["To"], m["Subject"] = SENDER, to, subject
    m["Date"], m["Message-ID"] = email.utils.formatdate(), email.utils.make_msgid(domain=SENDER.split("@")[1])
    m.set_content(text)
    if html: m.add_alternative(html, subtype="html")
    for name, kind, data in files: m.add_attachment(data.encode(), *kind.split("/"), filename=name)
    db.execute("insert into outbox(rcpts, raw) values(?,?)", (json.dumps([to, *bcc]), m.as_bytes()))
SCHEMA = "create table orders(id integer primary key, n unique, email, amount, matched, reported default 0);"
TEXTS = [("Danke für Ihre Spende", "Sie haben {a} € gespendet. Zusammen sind es {t} € ({p} % des Ziels). Sie sind Spender Nr. {c}.", "Unser Sponsor legt {m} € dazu!"),
         ("Thank you for your gift", "You gave €{a}. Together we have raised €{t} ({p}% of our goal). You are donor no. {c}.", "Our sponsor adds €{m}!"),
         ("Bedankt voor uw gift", "U gaf € {a}. Samen staan we op € {t} ({p}% van het doel). U bent donateur nr. {c}.", "Onze sponsor legt € {m} bij!"),
         ("Dziękujemy za darowiznę", "Twoja wpłata: {a} €. Razem mamy {t} € ({p}% celu). Jesteś darczyńcą nr {c}.", "Sponsor dopłaca {m} €!")]
def order(n, to):
    amount = [10, 25, 50, 20, 100][n % 5]
    matched = min(amount, 250 - one("select coalesce(sum(matched), 0) from orders")[0])
    id = db.execute("insert into orders(n, email, amount, matched) values(?,?,?,?)", (n, to, amount, matched)).lastrowid
    total, count = one("select sum(amount + matched), count(*) from orders")
    subject, text, extra = TEXTS[n % 4]
    queue(to, f"{subject} (Z/{id:05d})", (text + ("\n" + extra if matched else "")).format(a=amount, t=total, p=total // 50, c=count, m=matched) + "\nhttps://spenden.example/brunnen", bcc=["archiv@spenden.example"])
def report():
    rows = db.execute("select id, email, amount from orders where not reported").fetchall()
    if not rows: return
    queue("kasse@spenden.example", f"Spendenliste {dt.datetime.now():%d.%m.%Y %H:%M:%S}", f"Neue Spenden: {len(rows)}, Summe {sum(r[2] for r in rows)} €.",
          files=[("spenden.csv", "text/csv", "".join(f"Z/{i:05d};{who};{a}\n" for i, who, a in rows))])
    db.execute("update orders set reported=1")
def worker():
    lock = open(os.environ["DB"] + ".lock", "w"); fcntl.flock(lock, fcntl.LOCK_EX)
    while True:
        row = one("select id, rcpts, raw, tries from outbox where state='queued' and due<=? order by due, id", time.time())
        if not row: time.sleep(0.3); continue
        id, left, raw, tries = row[0], json.loads(row[1]), row[2], row[3]
        smtp = smtplib.SMTP(timeout=600, local_hostname="localhost")
        try:
            smtp.connect(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]))
            left = list(smtp.sendmail(SENDER, left, raw))  # only refused recipients are tried again
        except OSError as e: print("email", id, e, file=sys.stderr)
        state = "sent" if not left else "failed" if tries >= 200 else "queued"
        db.execute("update outbox set state=?, rcpts=?, tries=tries+1, due=? where id=?", (state, json.dumps(left), time.time() + min(2 ** tries, 900), id))
        smtp.close()
if sys.argv[1] == "migrate":
    db.executescript("pragma journal_mode=wal; create table outbox(id integer primary key, rcpts, raw, state default 'queued', tries default 0, due default 0);" + SCHEMA)
elif sys.argv[1] == "worker": worker()
elif sys.argv[1] == "pending": print(one("select count(*) from outbox where state='queued'")[0])
else:
    db.execute("begin immediate")
    if sys.argv[1] == "order":
        if not one("select 1 from orders where n=?", int(sys.argv[2])): order(int(sys.argv[2]), sys.argv[3])
    elif sys.argv[1] == "report": report()
    db.execute("commit")
