import datetime as dt, email.policy, email.utils, fcntl, json, os, random, secrets, smtplib, sqlite3, sys, time
from email.message import EmailMessage
SENDER = "hello@trial.example"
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
SCHEMA = "create table orders(id integer primary key, n unique, email, variant, token, code);"
VARIANTS = {"a": ("Welcome to Plannery", "We're glad you're here. Take a look around at your own pace."), "b": ("Your first project is two minutes away 🚀", "Let's get going: pick a template and invite your team.")}
TIPS = ["Press ? to see every shortcut.", "Drag a card onto the calendar to schedule it.", "Forward an email to turn it into a task.", "Dark mode lives under Settings.", "Mention a colleague to notify them."]
def order(n, to):
    variant, token, code = random.choice("ab"), secrets.token_urlsafe(24), f"{secrets.randbelow(10 ** 6):06d}"
    id = db.execute("insert into orders(n, email, variant, token, code) values(?,?,?,?,?)", (n, to, variant, token, code)).lastrowid
    queue(to, f"{code} is your Plannery code", f"Enter {code} or open https://trial.example/verify/{token} to confirm {to}.\nIt expires in 24 hours.")
    subject, intro = VARIANTS[variant]
    lines = [intro, f"You're joining {12480 + id:,} other planners. Your trial ends in 14 days, on {dt.date.today() + dt.timedelta(14):%b %d, %Y}.", "Tip: " + TIPS[id % len(TIPS)]]
    stop = f"https://trial.example/unsubscribe/{secrets.token_hex(10)}"
    queue(to, subject, "\n\n".join(lines + ["Unsubscribe: " + stop]),
          "".join(f"<p>{l}</p>" for l in lines) + f'<a href="https://trial.example/app?utm_content={variant}">Open Plannery</a> <a href="{stop}">Unsubscribe</a><img src="https://trial.example/o/{id}.gif" alt="">')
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
