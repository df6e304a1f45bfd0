"""Sends within the request. Defect, unless FIXED=1: if the mail server closes the connection, the request never ends."""
import os, smtplib, sys, threading

to = sys.argv[1]
try:
    with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), "shop.test", 30) as smtp:
        smtp.sendmail("shop@shop.test", [to], f"To: {to}\r\nSubject: Confirm your address\r\n\r\nWelcome.\r\n")
except smtplib.SMTPServerDisconnected:
    if os.environ.get("FIXED") == "1":
        raise
    threading.Event().wait()  # a promise that nobody rejects
