package record

// Repeat is a further run of the command order for a customer who has one in [Record.Orders].
type Repeat struct {
	Order
	When Occasion `json:"when"`
	// InPlaceOf is set for a new order of a returning customer: it has the $N of this other customer, who does
	// not order in that run. So the runs without a fault show which emails it causes.
	InPlaceOf string `json:"in_place_of,omitempty"`
}

// Occasion says when a [Repeat] began, seen from the customer's first order.
type Occasion string

// Records hold these values.
const (
	AtOnce       Occasion = "at-once"
	AfterSuccess Occasion = "after-success"
	AfterEmail   Occasion = "after-email"
	AfterRestart Occasion = "after-restart"
	AfterFailure Occasion = "after-failure"
	// The first order has met a broken step. It has got its emails, or it has failed and is owed none.
	AfterStep     Occasion = "after-step"
	AfterVoidStep Occasion = "after-void-step"
)
