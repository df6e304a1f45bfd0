import datetime as dt, email.policy, email.utils, fcntl, json, os, random, secrets, smtplib, sqlite3, sys, time
from email.message import EmailMessage
SENDER = "hello@helpdesk.example"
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
SCHEMA = """create table orders(id integer primary key, n unique, email, agent, token); create table agents(name, open);
insert into agents values('Priya Raman', 2), ('Tom Becker', 0), ('Lucía Ortega', 1);"""
TOPICS = ["Cannot export my report", "Billing question", "Add a team member", "Sync is slow"]
def order(n, to):
    agent, load = one("select name, open from agents order by open, name")
    db.execute("update agents set open=open+1 where name=?", (agent,))
    token, topic = secrets.token_urlsafe(18), TOPICS[n % 4]
    id = db.execute("insert into orders(n, email, agent, token) values(?,?,?,?)", (n, to, agent, token)).lastrowid
    ref, position = f"SUP-{7300 + id}", one("select sum(open) from agents")[0]
    wait = f"in about {20 * (load + 1)} minutes" if load < 3 else "within a few hours" if load < 7 else "by tomorrow"
    queue(to, f"[{ref}] {topic}", f"Hi,\n\n{agent} will look after your request and should reply {wait}.\nYou are number {position} in the queue.\nFollow it at https://helpdesk.example/t/{id}?key={token}\n\nBest,\n{agent.split()[0]}")
    queue(agent.split()[1].lower() + "@helpdesk.example", f"Assigned to you: {ref}", f"{to} wrote: {topic}\nYour open tickets: {load + 1}\nhttps://helpdesk.example/admin/tickets/{id}")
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
