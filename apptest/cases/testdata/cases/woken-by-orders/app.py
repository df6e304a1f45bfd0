"""A sender that goes through its outbox only when an order wakes it, so a failed email waits for the next order.

FIXED=1 also goes through it at its start, and each second.
"""
import os, smtplib, sys, time
from pathlib import Path

folder = Path(os.environ["RUN_DIR"])
bell = folder / "bell"

if sys.argv[1] == "order":
    (folder / f"{sys.argv[2]}.order").touch()
    bell.touch()

while sys.argv[1] == "worker":
    time.sleep(1 if os.environ.get("FIXED") else 0.1)
    if not bell.exists() and not os.environ.get("FIXED"):
        continue
    bell.unlink(missing_ok=True)
    for order in sorted(folder.glob("*.order"), key=os.path.getmtime):
        try:
            with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=600) as smtp:
                smtp.sendmail("shop@shop.test", order.stem, f"To: {order.stem}\r\nSubject: Receipt\r\n\r\nThank you.")
                order.unlink()
        except OSError as error:
            print("cannot send:", error, flush=True)
