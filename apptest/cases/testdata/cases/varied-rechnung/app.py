import datetime as dt, email.policy, email.utils, fcntl, json, os, random, secrets, smtplib, sqlite3, sys, time
from email.message import EmailMessage
SENDER = "hello@rechnung.example"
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
SCHEMA = "create table orders(id integer primary key, n unique, email, invoice); create table sequence(last); insert into sequence values(416);"
MONATE = "Januar Februar März April Mai Juni Juli August September Oktober November Dezember".split()
def datum(d): return f"{d.day}. {MONATE[d.month - 1]} {d.year}"
def order(n, to):
    now = dt.datetime.now()
    db.execute("update sequence set last=last+1")
    nr = f"RE-{now.year}-{one('select last from sequence')[0]:06d}"
    id = db.execute("insert into orders(n, email, invoice) values(?,?,?)", (n, to, nr)).lastrowid
    menge = 1 + n % 3
    euro = lambda x: f"{x:.2f} €".replace(".", ",")
    summe = menge * 23.8
    queue(to, f"Ihre Bestellung {n} ist eingegangen", f"Guten Tag,\n\nvielen Dank für Ihre Bestellung vom {now:%d.%m.%Y um %H:%M} Uhr.\n{menge} × Notizbuch A5: {euro(summe)}\nIhre Kundennummer: K{10000 + id}\n\nPapeterie Lindner")
    text = f"Rechnung {nr} zu Bestellung {n}\nBetrag: {euro(summe)} (darin 19 % MwSt.: {euro(menge * 3.8)})\nZahlbar bis {datum(now + dt.timedelta(14))}, Verwendungszweck {nr}."
    queue(to, f"Rechnung {nr}", text, files=[(nr + ".pdf", "application/pdf", f"%PDF-1.4\n% {now.isoformat()}\n({to})\n({text})\n%%EOF\n")], bcc=["archiv@rechnung.example"])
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
    db.execute("commit")
