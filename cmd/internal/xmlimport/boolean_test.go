package xmlimport

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func importBoolean(t *testing.T, template, value string) *Result {
	t.Helper()
	result, err := Import(testOptions(fmt.Sprintf(template, value)))
	require.NoError(t, err)
	return result
}

func TestBooleanPropertiesHaveTheSpellingsOfSpring(t *testing.T) {
	entry := func(attributes string) string {
		return "<broker>" + policyEntries("<policyEntry "+attributes+"/>") + "</broker>"
	}
	for _, template := range []string{
		`<broker persistent="%s"/>`,
		`<broker useJmx="%s"/>`,
		`<broker deleteAllMessagesOnStartup="%s"/>`,
		`<broker useVirtualTopics="%s"/>`,
		`<broker><property name="schedulerSupport"><value>%s</value></property></broker>`,
		entry(`queue="a" memoryLimit="1mb" producerFlowControl="%s"`),
		entry(`topic="a" producerFlowControl="%s"`),
	} {
		for plain, spellings := range map[string]string{"true": " TRUE ,on,Yes,1", "false": " FALSE ,off,No,0"} {
			want := importBoolean(t, template, plain)
			for spelling := range strings.SplitSeq(spellings, ",") {
				require.Equal(t, want, importBoolean(t, template, spelling), template, spelling)
			}
		}
		for _, invalid := range []string{"ture", "2", "y"} {
			report := importBoolean(t, template, invalid).Report
			require.Equal(t, 1, report.Count(Unsupported), template, invalid)
			require.Contains(t, report.Items[0].Explanation, "not a boolean", template, invalid)
		}
	}
}

func TestUnknownBooleanKeepsItsWarning(t *testing.T) {
	for _, value := range []string{"${unset}", "#{flags.jmx}", "ENC(a)"} {
		require.Equal(t, Warned, findVerdict(importBoolean(t, `<broker useJmx="%s"/>`, value).Report, " useJmx"), value)
	}
}

func TestOnlyTrueEnablesAnOption(t *testing.T) {
	for _, uri := range []string{
		"ssl://h:1?needClientAuth=%s",
		"tcp://h:1?trace=%s",
		"tcp://h:1?transport.keepAliveResponseRequired=%s",
		"tcp://h:1?wireFormat.maxFrameSize=1000&amp;wireFormat.maxFrameSizeEnabled=%s",
	} {
		template := "<broker>" + transportConnectors(uri) + "</broker>"
		require.Equal(t, importBoolean(t, template, "true"), importBoolean(t, template, "TRUE"), uri)
		want, got := importBoolean(t, template, "false"), importBoolean(t, template, "yes")
		require.Equal(t, string(want.Files[0].Content), string(got.Files[0].Content), uri)
		require.Contains(t, got.Report.String(), "ActiveMQ reads this value as false", uri)
	}
	monitor := "<broker>" + transportConnectors("tcp://h:1?transport.useInactivityMonitor=%s") + "</broker>"
	require.Equal(t, importBoolean(t, monitor, "true"), importBoolean(t, monitor, "TRUE"))
	require.Equal(t, importBoolean(t, monitor, "false"), importBoolean(t, monitor, "yes"))
}
