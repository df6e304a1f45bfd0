package scheduler

import "time"

// Command is one of the types of this file. The caller of [Scheduler.Step] must carry out each command.
type Command any

// Dial tells the caller to open a connection, and then to call [Connection.Connected] or [Connection.DialFailed].
type Dial struct {
	*Connection
	Probe bool // the server must accept the sender too
}

// Close tells the caller to end a connection or a dial. No event of that connection may follow.
type Close struct{ *Connection }

// RequestPermit tells the caller to wait for one permit of the provider's budget, and then to call [Upstream.Granted].
type RequestPermit struct {
	*Upstream
	Urgent bool
	Waited time.Duration // how long the first ready entry has waited
}

// Assignment tells the caller to claim an entry's row. With a Connection, the caller sends the email. With a DialError,
// it stores that error as a refusal, so that the row shows what the email waits for. With neither, it postpones the
// email to a retry queue, for Reason.
type Assignment struct {
	*Entry
	Upstream   *Upstream
	Connection *Connection
	DialError  error
	Reason     Reason
	Detour     Detour // why the Connection does not go to the primary
	// Return overrides the other fields: the email goes back to its queue without a claim, and [Entry.Gone] must
	// follow.
	Return bool
	// Ahead: the Connection is still busy. The caller claims the row, and sends after the entry's [Turn].
	Ahead bool
}

// Turn follows an [Assignment] that is Ahead, at most once and within a second. It may come before [Entry.Claimed].
// Without a reason for Recall, the caller sends the email. With one, it ends the claim without sending and without a
// cost, and reports no reply.
type Turn struct {
	*Entry
	Recall Reason
}

// Slow says that an attempt has lasted for a second.
type Slow struct{ *Entry }

// Overdue says that the reply to an attempt's final dot is overdue.
type Overdue struct{ *Entry }

// Abort tells the caller to end an attempt before its final dot.
type Abort struct {
	*Entry
	Cause error // [ErrSilent], unless the provider has failed or is no longer listed
}

// LaneChanged reports a lane's state.
type LaneChanged struct {
	*Lane
	Size      int  // how many attempts the lane may have at a time
	Paused    bool // all its providers have failed
	Withdrawn bool
	Rejected  bool // its first provider has rejected the sender for several recipients in a row
}

// HealthChanged reports that a provider fails for new emails other than campaigns. A nil Failure reports its recovery.
type HealthChanged struct {
	*Provider
	Failure error
}

// UsageChanged reports this process's connections to a provider, for [Provider.PeersChanged] in the other processes.
type UsageChanged struct {
	*Provider
	Open    int
	Need    Need
	Limited bool // the provider has refused a further connection
}
