"""An invoice with a name, a link and a file. $DEFECT says what goes wrong with them."""
import os, secrets, q

DEFECT = "" if q.FIXED else os.environ["DEFECT"]
NAMES = "Ann Bob Cleo Dan Eve Finn Gus Hal Ida Jo".split()
tried, sent = set(), []


def order(n, rcpt):
    q.put([{"to": rcpt, "n": n, "name": NAMES[int(n) - 1], "token": secrets.token_hex(16), "total": f"{n}9.90"}], [rcpt])


def handle(id, job):
    defect = DEFECT if id in tried or DEFECT == "files-pile-up" else ""
    tried.add(id)
    invoice = lambda j: (f"invoice-{j['n']}.pdf", f"%PDF invoice {j['n']} for {j['name']} %%EOF".encode())
    files = {
        "file-lost": [],
        "file-twice": [invoice(job)] * 2,
        "files-pile-up": [invoice(j) for j in sent + [job]],
    }.get(defect, [invoice(job)])
    job |= {
        "name-lost": {"name": None},
        "link-of-another": {"token": (sent or [job])[-1]["token"]},
        "total-changes": {"total": "0.00"},
    }.get(defect, {})
    text = f"Hello {job['name']}, your total is {job['total']} EUR. Pay at https://shop.example.com/pay?token={job['token']}"
    if defect != "text-cut":
        text += " within two weeks. We look forward to seeing you."
    q.send(job["to"], f"Invoice {job['n']}", text, files=files)
    sent.append(job)


def worker():
    q.work(handle)


q.main(globals())
