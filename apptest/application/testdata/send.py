"""Sends one email: send.py HOW HOST PORT RECIPIENT."""
import smtplib, ssl, sys

how, host, port, to = sys.argv[1:]
trust = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT) if how == "own-store" else ssl.create_default_context()
trust.verify_flags |= ssl.VERIFY_X509_STRICT  # as Python 3.13 does
server = smtplib.SMTP_SSL(host, int(port), context=trust) if how == "tls" else smtplib.SMTP(host, int(port))
server.ehlo()
if how == "starttls" or how == "own-store" and server.has_extn("starttls"):
    server.starttls(context=trust)
server.login("shop", "any")
server.sendmail("shop@shop.test", to, "Subject: Hello\r\n\r\nHello")
server.quit()
