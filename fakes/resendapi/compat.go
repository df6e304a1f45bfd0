package resendapi

import "mailproof/fakes/script"

// RuleState is a rule and how often it injected.
//
// Deprecated: Use [script.State].
type RuleState = script.State
