package pause

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRegionIsTheCountryOrTheDomain(t *testing.T) {
	for recipient, region := range map[string]string{
		"+12025550100": "+1", "+79001234567": "+7", "+4915112345678": "+49", "+420601123456": "+420", "+421901123456": "+421",
		"+353851234567": "+353", "+33612345678": "+33", "+971501234567": "+971", "+919812345678": "+91", "+8801712345678": "+880",
		"+14165550100": "+1 CA", "+18765550100": "+1 JM", "+77011234567": "+7 KZ", "+447797123456": "+44 JE",
		"+15551234567": "+1", "+447700900123": "+44", "+80012345678": "+800", "+99912345678": "+999", "+1": "+1", "12345": "",
		"Anna@Example.test": "example.test", "+49@example.test": "example.test", "": "",
	} {
		require.Equal(t, region, To(recipient).Region, recipient)
	}
}

func TestLabelNamesTheCountryOfASharedCallingCode(t *testing.T) {
	for region, label := range map[string]string{"+1": "+1 US", "+1 CA": "+1 CA", "+49": "+49", "+999": "+999", "": ""} {
		require.Equal(t, label, Label(region))
	}
}

func TestPauseOfAnEarlierReleaseHoldsOnlyTheMainCountry(t *testing.T) {
	var regions Regions
	require.NoError(t, json.Unmarshal([]byte(`{"+1":{"Recipients":[1,2,3,4,5],"Count":5,"At":0}}`), &regions))
	gaps := Gaps{Fresh: time.Minute}
	require.Positive(t, regions.Admit(0, To("+12025550100").Region, gaps, false))
	require.Zero(t, regions.Admit(0, To("+14165550100").Region, gaps, false))
}

func TestRetryNeverTakesTheTurnOfAFreshMessage(t *testing.T) {
	gaps := Gaps{Fresh: 10 * time.Second, Retry: 20 * time.Second}
	var regions Regions
	for i := range Threshold {
		require.Zero(t, regions.Admit(0, "+1", gaps, true))
		regions.Fail(0, To(fmt.Sprint("+1202555010", i)))
	}
	require.Zero(t, regions.Admit(0, "+49", gaps, true))
	require.Equal(t, gaps.Fresh, regions.Admit(0, "+1", gaps, false))
	require.Positive(t, regions.Admit(gaps.Fresh, "+1", gaps, true))
	require.Zero(t, regions.Admit(gaps.Retry, "+1", gaps, true))
	require.Zero(t, regions.Admit(gaps.Retry, "+1", gaps, false))
	require.Positive(t, regions.Admit(gaps.Retry, "+1", gaps, false), "one probe at a time")
	for range 2 {
		require.Zero(t, regions.Admit(Lifetime+1, "+1", gaps, true))
	}
}

func TestRunOfAnEarlierReleaseContinues(t *testing.T) {
	var run Run
	require.NoError(t, json.Unmarshal([]byte(`{"Recipients":[7,8,9,0,0],"Count":3,"At":5}`), &run))
	run.Fail(6, 7)
	run.Fail(6, 0)
	require.False(t, run.Paused())
	run.Fail(6, 1)
	require.True(t, run.Paused())
	for i := range uint16(2 * maxRemembered) {
		run.Fail(6, i)
	}
	require.Len(t, run.Recipients, maxRemembered)
}
