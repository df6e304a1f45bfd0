from datetime import timedelta

from django.utils.timezone import now
from django_scopes import scopes_disabled
from pretix.base.models import Event, Organizer, Team

with scopes_disabled():
    o = Organizer.objects.create(name="Hall", slug="hall")
    e = Event.objects.create(
        organizer=o,
        name="Concert",
        slug="concert",
        currency="EUR",
        live=True,
        date_from=now() + timedelta(days=200),
        plugins="pretix.plugins.banktransfer,pretix.plugins.ticketoutputpdf",
    )
    e.set_defaults()
    s = e.settings
    s.ticket_download = True
    s.ticketoutput_pdf__enabled = True
    s.mail_attach_tickets = True
    s.mail_attach_ical = True
    i = e.items.create(name="Ticket", default_price=0, admission=True)
    e.quotas.create(name="All", size=None).items.add(i)
    t = Team.objects.create(organizer=o, name="API", all_events=True)
    for f in ("all_event_permissions", "all_organizer_permissions", "can_view_orders", "can_change_orders"):
        if f in [x.name for x in Team._meta.fields]:
            setattr(t, f, True)
    t.save()
    t.tokens.create(name="test", token="testtoken")
