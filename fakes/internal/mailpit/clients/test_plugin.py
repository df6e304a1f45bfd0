"""Runs pytest-mailpit against the server at $MAILPIT_URL and $MAILPIT_SMTP."""

import smtplib
from email.message import EmailMessage

import pytest


def send(server, to):
    m = EmailMessage()
    m["From"], m["To"], m["Subject"] = "shop@x.test", to, "Confirm your email"
    m["List-Unsubscribe"] = "<https://x.test/stop>"
    m.set_content("Your code is 481516")
    m.add_alternative('<a href="https://x.test/c?a=1&amp;b=2">Confirm</a>', subtype="html")
    m.add_attachment(b"%PDF", maintype="application", subtype="pdf", filename="bill.pdf")
    with smtplib.SMTP(server.host, server.port) as smtp:
        smtp.send_message(m)


def test_a_message_is_found_and_read(mailpit, mailpit_smtp, mailpit_inbox, mailpit_inbox_factory):
    send(mailpit_smtp, mailpit_inbox.address)
    m = mailpit_inbox.wait_for_message(subject="Confirm your")
    assert m.link(text="Confirm") == "https://x.test/c?a=1&b=2"
    assert m.code() == "481516"
    assert m.unsubscribe_link() == "https://x.test/stop"
    assert mailpit.get_attachment(m.attachment("*.pdf")) == b"%PDF"
    assert mailpit.get_headers(m.id)["Subject"] == ["Confirm your email"]
    mailpit_inbox_factory().assert_no_message(within=0.1)
    mailpit_inbox.clear()
    assert mailpit_inbox.messages() == []


def test_since_takes_the_servers_time(mailpit, mailpit_smtp, mailpit_inbox):
    send(mailpit_smtp, mailpit_inbox.address)
    since = mailpit.server_time()
    send(mailpit_smtp, "later-" + mailpit_inbox.address)
    assert mailpit.wait_for_message(recipient="later-" + mailpit_inbox.address, since=since).subject


def test_chaos_refuses_until_it_is_reset(mailpit_chaos, mailpit_smtp, mailpit_inbox):
    mailpit_chaos.reject_recipients(451)
    with pytest.raises(smtplib.SMTPRecipientsRefused, match="451"):
        send(mailpit_smtp, mailpit_inbox.address)
    mailpit_chaos.reset()
    send(mailpit_smtp, mailpit_inbox.address)
    assert mailpit_inbox.wait_for_message().subject == "Confirm your email"
