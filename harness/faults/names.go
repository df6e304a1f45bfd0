package faults

// Names of faults that a check looks for in a history. Saved runs hold them, so they never change.
const (
	CampaignsName        = "campaigns-wait"
	DrainedName          = "terminated-while-sending"
	FloodName            = "flood"
	InstanceStoppedName  = "instance-stopped"
	LeaderCutOffName     = "rabbitmq-leader-cut-off"
	LeaderKilledName     = "rabbitmq-leader-killed"
	MajorityKilledName   = "rabbitmq-majority-killed"
	PausedName           = "pause-while-held"
	PausedAfterClaimName = "pause-after-claim"
	ProviderFailsName    = "provider-fails"
	ProviderSilentName   = "provider-silent"
	ReportsName          = "reports-arrive" // the provider reports on emails
	SMSLateName          = "sms-replies-late"
	SMSRefusedName       = "sms-refusals"
)

// Names of faults for which a schedule is treated in a way of its own.
const (
	CancelRejectedName   = "cancellation-rejected"
	ClockWrongName       = "clock-wrong"
	DeadThenReplayedName = "dead-then-replayed"
	LoseWebhooksName     = "lose-webhooks"
	RepliesLateName      = "replies-late"
	Lose250Name          = "lose-250"
	OrderAnswerLostName  = "answer-lost-order"
	TopologyRemovedName  = "rabbitmq-topology-removed"
)

// Names of the faults that can wait for the send of a ticket.
const (
	ReplyLostName           = "reply-lost"
	KilledAfterStoringName  = "killed-after-storing"
	KilledBeforeStoringName = "killed-before-storing"
	CustomersCancelName     = "customers-cancel"
)

// TicketFaults names the faults that can wait for the send of a ticket.
func TicketFaults() []string {
	return []string{ReplyLostName, KilledAfterStoringName, KilledBeforeStoringName, CustomersCancelName}
}
