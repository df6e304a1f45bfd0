import datetime as dt, email.policy, email.utils, fcntl, json, os, random, secrets, smtplib, sqlite3, sys, time
from email.message import EmailMessage
SENDER = "hello@bookshop.example"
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
SCHEMA = "create table orders(id integer primary key, n unique, email, title, at, digested default 0);"
BOOKS = [("Middlemarch", 9.99), ("Dune", 12.5), ("Beloved", 10.95), ("Kindred", 11.0), ("Piranesi", 8.99), ("The Overstory", 14.0), ("1984", 7.49)]
def order(n, to):
    title, price = BOOKS[n * 3 % len(BOOKS)]
    others = [r[0] for r in db.execute("select title from orders where title<>? group by title order by max(id) desc limit 3", (title,))]
    id = db.execute("insert into orders(n, email, title, at) values(?,?,?,datetime('now'))", (n, to, title)).lastrowid
    left = 5 - one("select count(*) from orders where title=?", title)[0]
    text = f"Thanks for order #{1000 + id}.\n\n1 x {title}  £{price:.2f}\n"
    text += f"It ships tomorrow. Only {left} left in stock.\n" if left >= 0 else "It is on back order and ships next week.\n"
    if others: text += "\nRecently bought by other readers:\n" + "".join(f" * {t}\n" for t in others)
    queue(to, f"Your order #{1000 + id}: {title}", text + "\nTake 10% off next time with READMORE10.")
def digest():
    new = one("select count(*) from orders where not digested")[0]
    if not new: return
    rows = db.execute("select id, at, email, title from orders where not digested or date(at)=date('now') order by id").fetchall()
    queue("staff@bookshop.example", f"Orders so far: {len(rows)} ({new} new)", "\n".join(f"#{1000 + i}  {at}  {who}  {t}" for i, at, who, t in rows))
    db.execute("update orders set digested=1")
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
    elif sys.argv[1] == "digest": digest()
    db.execute("commit")
