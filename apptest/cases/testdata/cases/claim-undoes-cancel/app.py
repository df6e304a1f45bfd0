"""Defect: the worker reads an email, and then claims it whatever its state has become. FIXED=1 claims only a pending one."""
import os, smtplib, subprocess, time

STILL = "and state = 'pending'" if os.environ.get("FIXED") == "1" else ""
psql = subprocess.Popen(["psql", "-qAt", "-v", "ON_ERROR_STOP=1"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def sql(statement):
    print(f"{statement};\n\\echo end", file=psql.stdin, flush=True)
    return [line.strip().split("|") for line in iter(lambda: psql.stdout.readline() or exit(1), "end\n")]


while True:
    time.sleep(0.2)
    for id, rcpt in sql("select id, rcpt from emails where state = 'pending' order by id limit 1"):
        if not sql(f"update emails set state = 'sending' where id = {id} {STILL} returning id"):
            continue
        try:
            with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=30) as s:
                s.sendmail("shop@shop.test", rcpt, f"To: {rcpt}\r\nSubject: Your order {id}\r\n\r\nThanks")
            sql(f"delete from emails where id = {id}")
        except OSError:
            sql(f"update emails set state = 'pending' where id = {id} and state = 'sending'")
