package xmlimport

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReportStartsWithProblems(t *testing.T) {
	result, _ := mustImport(t, testOptions(`<beans xmlns="urn:beans"><broker brokerName="a"><transportConnectors>
		<transportConnector name="jms" uri="tcp://0.0.0.0:61616"/>
		<transportConnector name="sensors" uri="mqtt://0.0.0.0:1883?maximumConnections=1"/>
		</transportConnectors></broker></beans>`))
	text := result.Report.String()
	require.Regexp(t, `^1 unsupported setting and \d warnings?\n\n`+OtherDifferences+`\n\nUnsupported \(1\)\n`+
		`  activemq.xml:3: <transportConnector name="sensors">: Baton does not support MQTT.*\n\nWarnings`, text)
	require.Equal(t, Unsupported, result.Report.Items[0].Status)
	_, rest, _ := strings.Cut(text, "\nConverted")
	require.Equal(t, ` (3)
  activemq.xml:1: <broker>: like: activemq
  activemq.xml:1: <broker> brokerName: broker-name: a
  activemq.xml:2: <transportConnector name="jms">: listen-openwire: 0.0.0.0:61616, with openwire in plain
`, rest)
}

func TestReportCountsEachProblemOnce(t *testing.T) {
	for name, c := range map[string]struct{ content, cause string }{
		"element and attribute": {transportConnectors("tcp://h:#{1+1}"), "Spring expression"},
		"element and content": {
			`<networkConnectors><networkConnector uri="a" duplex="true"><excludedDestinations/></networkConnector></networkConnectors>`,
			"networks of brokers",
		},
		"element and warning": {`<plugins><bean class="com.example.Gate"/></plugins>`, "anonymous access is off"},
		"plugin and map": {
			`<plugins>` + simplePlugin("", userBen) + `<authorizationPlugin><map><cachedLDAPAuthorizationMap/></map>` +
				`</authorizationPlugin></plugins>`,
			"from LDAP",
		},
	} {
		result, _ := mustImport(t, testOptions("<broker>"+c.content+"</broker>"))
		require.Equal(t, 1, result.Report.Count(Unsupported), name)
		require.Contains(t, result.Report.Items[0].Explanation, c.cause, name)
		require.Equal(t, 1, strings.Count(result.Report.String(), c.cause), name)
	}
}

func TestReportMergesEqualWarnings(t *testing.T) {
	result, _ := mustImport(t, testOptions("<broker>"+policyEntries(`<policyEntry queue="a" maxBrowsePageSize="10"/>
		<policyEntry queue="b" maxBrowsePageSize="10"/>`)+"</broker>"))
	text := result.Report.String()
	require.Equal(t, 1, strings.Count(text, "A queue browser receives"))
	require.Contains(t, text, `The same applies to <policyEntry queue="b"> maxBrowsePageSize on line 2.`)
	require.NotContains(t, text, "Not needed")
}

func TestContentOfOmittedElementIsNotConverted(t *testing.T) {
	result, _ := mustImport(t, testOptions("<broker>"+virtualDestinations(`<compositeQueue name="a" forwardOnly="false"/>`)+"</broker>"))
	require.NotContains(t, result.Report.String(), "forward-only")
}

func TestReferencedBeansShareTheStatusOfTheirOnlyUser(t *testing.T) {
	bean := func(id, ref string) string {
		return `<bean id="` + id + `" class="com.example.` + id + `"><property name="next" ref="` + ref + `"/></bean>`
	}
	beans := bean("Journal", "Pool") + bean("Pool", "") + bean("Filter", "") + bean("Hook", "") + bean("Cycle", "Cycle")
	result, _ := mustImport(t, testOptions(`<beans>`+beans+`
		<broker><persistenceAdapter><journalPersistenceAdapter journal="#Journal" hook="#Hook"/></persistenceAdapter>
		<networkConnectors><networkConnector filter="#Filter"/></networkConnectors><shutdownHooks><ref bean="Hook"/>`+
		`</shutdownHooks></broker></beans>`))
	require.Equal(t, "<bean Hook>, <bean Cycle>, <networkConnector>", listUnsupported(result.Report))
}
