"""Sends each receipt to its customer and to an archive, over one connection. The worker's argument names its defect."""
import os
import smtplib
import sys
import time
from pathlib import Path

DEFECT = "" if os.environ.get("FIXED") == "1" else sys.argv[1]


def send(smtp: smtplib.SMTP, order: str, recipients: list[str]) -> list[str]:
    """Returns the recipients to try again."""
    if smtp.mail("shop@shop.test")[0] != 250:
        return recipients
    codes = {to: smtp.rcpt(to)[0] for to in recipients}
    later = [to for to, code in codes.items() if code // 100 == 4]
    if 250 not in codes.values():
        if DEFECT != "no-rset":
            smtp.rset()
        return later
    if smtp.data(f"Subject: Receipt {order}\r\n\r\nThank you.\r\n")[0] != 250 or later and DEFECT == "resends":
        return recipients
    return [] if DEFECT == "ignores" else later


with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=30) as connection:
    connection.ehlo()
    while True:
        for job in sorted(Path(os.environ["RUN_DIR"]).glob("*.job")):
            if left := send(connection, job.stem, job.read_text().split()):
                job.write_text(" ".join(left))
            else:
                job.unlink()
        time.sleep(0.2)
