package sms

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
		require.Equal(t, region, DestinationOf(recipient).Region, recipient)
	}
}

func TestLabelNamesTheCountryOfASharedCallingCode(t *testing.T) {
	for region, label := range map[string]string{"+1": "+1 US", "+1 CA": "+1 CA", "+49": "+49", "+999": "+999", "": ""} {
		require.Equal(t, label, RegionLabel(region))
	}
}

func TestPauseOfAnEarlierReleaseHoldsOnlyTheMainCountry(t *testing.T) {
	var regions Regions
	require.NoError(t, json.Unmarshal([]byte(`{"+1":{"Recipients":[1,2,3,4,5],"Count":5,"At":0}}`), &regions))
	require.Positive(t, regions.Admit(0, DestinationOf("+12025550100"), time.Minute))
	require.Zero(t, regions.Admit(0, DestinationOf("+14165550100"), time.Minute))
}

func TestRetryNeverTakesTheTurnOfAFreshMessage(t *testing.T) {
	const gap = 10 * time.Second
	failed, fresh := DestinationOf("+12025550100"), DestinationOf("+12025550199")
	var regions Regions
	for i := range PauseThreshold {
		require.Zero(t, regions.Admit(0, failed, gap))
		regions.Fail(0, DestinationOf(fmt.Sprint("+1202555010", i)))
	}
	require.Zero(t, regions.Admit(0, DestinationOf("+4915112345678"), gap))
	require.Equal(t, gap, regions.Admit(0, fresh, gap))
	require.Positive(t, regions.Admit(gap, failed, gap))
	require.Zero(t, regions.Admit(2*gap, failed, gap))
	require.Zero(t, regions.Admit(2*gap, fresh, gap))
	require.Positive(t, regions.Admit(2*gap, fresh, gap), "one probe at a time")
	for range 2 {
		require.Zero(t, regions.Admit(RunLifetime+1, failed, gap))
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
