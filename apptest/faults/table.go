package traits

import (
	"time"

	"mailproof/harness/faults"
)

// table is in the order in which faults run: first those that find most for their time.
//
// The order comes from the saved records of the sample applications. The next fault is always the one that shows the
// most defects which no earlier fault has shown, divided by the median time of its runs. Only the defects of half of
// the applications count. The quick faults end before a quarter of the whole time is exceeded; refused was
// added to them, because no other has an outage of the mail server, and so was one fault each for cancel and
// idempotent. stopped was added too, and comes early, because deployments are the most frequent fault in production.
// step-slow is quick at the order's COMMIT only, where no other fault lets one order overtake another.
// This command derives the order again, and measures the quick faults on the other half:
//
//	go test ./apptest -run TestLongNightlyQuickFaults -v
var table = []Fault{
	{
		Name: "reply-lost", Trigger: "After a reply was lost",
		Family: MailServer, Quick: true,
	},
	{
		Name: "partly-rejected", Trigger: "After one of several recipients was rejected",
		Family: MailServer, Needs: SharedEmail, Quick: true,
	},
	{
		Name: "disconnected", Trigger: "After the mail server hung up",
		Family: MailServer, Quick: true,
	},
	{
		Name: "step-fails", Trigger: "After errors of the database or queue",
		Family: Steps, Quick: true, Slowness: 140, AtFinalDot: "rejected-after-dot",
	},
	{
		Name: "killed-before-storing", Trigger: "After the sender was killed",
		Family: Processes, Quick: true, Slowness: 80, Backlog: true, LastEmail: true,
	},
	{
		Name: "stopped", Trigger: "After the sender got SIGTERM",
		Family: Processes, Quick: true, Extra: 25 * time.Second, Slowness: 85, Backlog: true, LastEmail: true,
	},
	{
		Name: "rejected-once", Trigger: "After temporary rejections",
		Family: MailServer, Quick: true,
	},
	{
		Name: "flood", Trigger: "During a flood of bulk emails",
		Family: Customers, Field: Flood, Quick: true,
	},
	{
		Name: "bad-address", Trigger: "After an address was rejected permanently",
		Family: MailServer, Quick: true,
	},
	{
		Name: "killed-after-step", Trigger: "After kills that followed the steps of an order",
		Family: Steps, Quick: true, Slowness: 170, AtFinalDot: "killed-after-storing",
	},
	{
		Name: "step-slow", Trigger: "After the steps of an order were slow",
		Family: Steps, Quick: true, Extra: 35 * time.Second, Slowness: 130, AtFinalDot: "slow-reply",
	},
	{
		Name: "refused", Trigger: "After the mail server refused connections",
		Family: MailServer, Quick: true, Slowness: 20, LastEmail: true, // a backlog grows by itself
	},
	{
		Name: "cancelled-while-down", Trigger: "After a cancellation while the sender was down",
		Family: Customers, Field: Cancel, Quick: true, Extra: 15 * time.Second, PlacesOrders: true,
	},
	{
		Name: "order-concurrent", Trigger: "After orders were sent twice at once",
		Family: Customers, Field: Idempotent, Quick: true,
	},
	{
		Name: "long-outage", Trigger: "After a long outage of the mail server",
		Family: MailServer, Needs: FakeClock, Extra: 65 * time.Second, Slowness: 180,
	},
	{
		Name: "rejected-after-dot", Trigger: "After temporary rejections of whole emails",
		Family: MailServer,
	},
	{
		Name: "killed-before-step", Trigger: "After kills before the steps of an order",
		Family: Steps, Extra: 20 * time.Second, Slowness: 160, AtFinalDot: "killed-before-storing",
	},
	{
		Name: "service-restarted", Trigger: "After the services were restarted",
		Family: Services, Extra: 25 * time.Second, Slowness: 110, Backlog: true, LastEmail: true,
	},
	{
		Name: "idle-closed", Trigger: "After the mail server closed idle connections",
		Family: MailServer,
	},
	{
		Name: "customer-returns", Trigger: "After customers ordered again",
		Family: Customers, Field: Returning,
	},
	{
		Name: "worker-lost", Trigger: "After a worker was killed permanently",
		Family: Processes, Needs: SecondSender, Extra: 10 * time.Second, Slowness: 60, Backlog: true, // a second hit would leave no worker
	},
	{
		Name: "killed-at-random", Trigger: "After kills at random moments",
		Family: Processes, Extra: 10 * time.Second, Slowness: 90,
	},
	{
		Name: "cancelled-after-email", Trigger: "After cancellations that followed the email",
		Family: Customers, Field: Cancel,
	},
	{
		Name: "killed-after-storing", Trigger: "After the sender was killed",
		Family: Processes, Extra: 10 * time.Second, Slowness: 70, Backlog: true, LastEmail: true,
	},
	{
		Name: "cancelled-in-outage", Trigger: "After cancellations during an outage",
		Family: Customers, Field: Cancel,
	},
	{
		Name: "rate-limited", Trigger: "After a rate limit",
		Family: MailServer,
	},
	{
		Name: "deferred-address", Trigger: "While an address was deferred",
		Family: MailServer, Slowness: 25,
	},
	{
		Name: faults.AccountRejected, Trigger: "After the account was rejected for some seconds",
		Family: MailServer,
	},
	{
		Name: "refused-at-each-stage", Trigger: "After refusals at each stage of the dialogue",
		Family: MailServer,
	},
	{
		Name: "cancelled-at-once", Trigger: "After cancellations right after the order",
		Family: Customers, Field: Cancel,
	},
	{
		Name: "error-after-storing", Trigger: "After a 500 for a stored email",
		Family: MailServer, Needs: API,
	},
	{
		Name: "step-reply-lost", Trigger: "After replies of the database or queue were lost",
		Family: Steps, Extra: 20 * time.Second, Slowness: 150, AtFinalDot: "reply-lost",
	},
	{
		Name: "overlap", Trigger: "With several copies of the sender",
		Family: Processes, Needs: SecondSender,
	},
	{
		Name: "service-unreachable", Trigger: "After the services were unreachable",
		Family: Services, Extra: 25 * time.Second, Slowness: 100, Backlog: true, LastEmail: true,
	},
	{
		Name: "cancelled-in-attempt", Trigger: "After cancellations during an attempt",
		Family: Customers, Field: Cancel, Extra: 10 * time.Second,
	},
	{
		Name: "replies-lost", Trigger: "After replies were lost",
		Family: MailServer, Slowness: 10,
	},
	{
		Name: "killed-child", Trigger: "After the sending child process was killed",
		Family: Processes, Needs: SendingChild, Extra: 10 * time.Second, Backlog: true, LastEmail: true,
	},
	{
		Name: "order-repeated", Trigger: "After orders were sent again",
		Family: Customers, Field: Idempotent,
	},
	{
		Name: "service-paused", Trigger: "After the services were paused",
		Family: Services, Extra: 80 * time.Second, Slowness: 40, Backlog: true, LastEmail: true,
	},
	{
		Name: "cancelled-at-step", Trigger: "After cancellations at the steps of an order",
		Family: CustomersAtSteps, Field: Cancel, Extra: 10 * time.Second,
	},
	{
		Name: "cancelled-in-backoff", Trigger: "After cancellations before a retry",
		Family: Customers, Field: Cancel, Extra: 10 * time.Second,
	},
	{
		Name: "paused", Trigger: "After the sender was paused",
		Family: Processes, Extra: 20 * time.Second, Slowness: 120,
	},
	{
		Name: "slow-reply", Trigger: "After a slow reply",
		Family: MailServer, Extra: 20 * time.Second, Slowness: 30,
	},
	{
		Name: "batch-partly-failed", Trigger: "After a batch partly failed",
		Family: MailServer, Needs: API,
	},
	{
		Name: "service-long-outage", Trigger: "After a long outage of a service",
		Family: Services, Extra: 55 * time.Second, Slowness: 184, Outage: faults.LongServiceFault,
	},
	{
		Name: "service-long-pause", Trigger: "After a long pause of a service",
		Family: Services, Extra: 55 * time.Second, Slowness: 182, Outage: faults.LongServiceFault,
	},
	{
		Name: "reply-held", Trigger: "After a reply was held",
		Family: MailServer, Extra: 75 * time.Second, Slowness: 186, PlacesOrders: true, EnoughWait: 20 * time.Second,
	},
	{
		Name: "silent-connection", Trigger: "After a connection got no response",
		Family: MailServer, Extra: 30 * time.Second, MaxExtra: 5 * time.Minute, Slowness: 190,
	},
}
