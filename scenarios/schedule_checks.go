package scenarios

import "slices"

// withP95Limit adds the check of [Schedule.P95Limit].
func (s Schedule) withP95Limit(scenario *Scenario) {
	scenario.p95Limit = s.P95Limit.D()
	if scenario.p95Limit == 0 && s.WholeCampaign {
		scenario.p95Limit = ac6
	}
	if scenario.p95Limit == 0 {
		return
	}
	scenario.Checks = append(scenario.Checks, allTicketsFast)
	if scenario.p95Limit > ac6 { // these checks would overrule it
		ofFiveSeconds := []string{"on-time", "untouched-on-time", untouchedStayFast, othersStayFast}
		scenario.Checks = slices.DeleteFunc(scenario.Checks, func(name string) bool { return slices.Contains(ofFiveSeconds, name) })
	}
}
