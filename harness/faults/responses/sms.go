package responses

import (
	"fmt"
	"strings"

	"mailproof/fakes/providers"
)

// Kinds of number: see [PhoneNumber].
const (
	AcceptedNumber = iota + 3
	InvalidNumber
	OptedOutNumber
	FailsOnceNumber
	FailsAlwaysNumber
	LateBeforeNumber
	LateAfterNumber
)

// NumberPrefix returns the beginning of all numbers of a kind.
func NumberPrefix(kind int) string { return strings.TrimSuffix(PhoneNumber(kind, 0), "0000000") }

// OfSMS returns the responses to SMS, which are named by the beginning of their numbers.
// After 408, Twilio has not read the request.
func OfSMS() []Response {
	of := func(kind, code int, twilio string, times int) Response {
		return Response{Name: NumberPrefix(kind), SMS: true, Stage: providers.StageRequest, Code: code, Twilio: twilio, Times: times}
	}
	return []Response{
		of(AcceptedNumber, 0, "", 0), of(InvalidNumber, 400, "21211", 0), of(OptedOutNumber, 400, "21610", 0),
		of(FailsOnceNumber, 408, "", 1), of(FailsAlwaysNumber, 408, "", 0),
	}
}

// PhoneNumber returns the n-th number of a kind. No country has the code 999.
func PhoneNumber(kind, n int) string { return fmt.Sprintf("+999%d%07d", kind, n) }
