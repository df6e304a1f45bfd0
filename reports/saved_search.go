package reports

import "mailproof/harness/summary"

// hasOnlyKindsOfFaults reports a search of 7a906158. Of each schedule, it saved neither the outcomes nor the duration,
// and named a repeated fault once.
func hasOnlyKindsOfFaults(s *summary.Search) bool { return len(s.FaultTexts) == 0 && s.Faults > 0 }
