package xmlimport

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"baton/cmd/internal/servercmd"
	batonnode "baton/node"
)

var update = flag.Bool("update", false, "rewrite testdata/complete.golden")

const testPath = "conf/activemq.xml"

// testOptions returns options that read activemq.xml, and further files given as name and content.
func testOptions(text string, files ...string) Options {
	all := map[string]string{testPath: text}
	for pair := range slices.Chunk(files, 2) {
		all[pair[0]] = pair[1]
	}
	return Options{
		Path: testPath,
		ReadFile: func(path string) ([]byte, error) {
			if text, ok := all[path]; ok {
				return []byte(text), nil
			}
			return nil, fs.ErrNotExist
		},
	}
}

// mustImport imports a file, and checks that a node accepts the output.
func mustImport(t testing.TB, o Options) (*Result, batonnode.Config) {
	t.Helper()
	result, err := Import(o)
	require.NoError(t, err)
	return result, loadOutput(t, result)
}

// loadOutput reads the output as a node does. Certificates are the only thing that it may lack.
func loadOutput(t testing.TB, result *Result) batonnode.Config {
	t.Helper()
	dir := t.TempDir()
	for _, f := range result.Files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, f.Name), f.Content, 0o600))
	}
	cfg, err := servercmd.ReadConfigFile(filepath.Join(dir, ConfigName))
	require.NoError(t, err, "%s", result.Files[0].Content)
	checked := cfg
	checked.ID = "n1"
	checked.DataDir = dir
	checked.ZK = append(cfg.ZK, "zk:2181")
	checked.Plain = []string{portOpenwire, portStomp}
	require.NoError(t, batonnode.CheckConfig(checked), "%s", result.Files[0].Content)
	return cfg
}

// flowConfig returns baton.yaml on one line, without the keys that every import sets.
func flowConfig(t *testing.T, result *Result) string {
	var document yaml.Node
	require.NoError(t, yaml.Unmarshal(result.Files[0].Content, &document))
	root := document.Content[0]
	root.Style = yaml.FlowStyle
	root.Content = root.Content[2 : len(root.Content)-2]
	text, err := yaml.Marshal(root)
	require.NoError(t, err)
	return strings.NewReplacer("'", "", `"`, "").Replace(string(text[1 : len(text)-2]))
}

// listUnsupported returns the labels of the unsupported items, without their subjects.
func listUnsupported(r Report) string {
	var labels []string
	for _, item := range r.Items {
		if item.Status == Unsupported {
			item.Subject = ""
			labels = append(labels, item.Label())
		}
	}
	return strings.Join(labels, ", ")
}

func TestCompleteFile(t *testing.T) {
	text, err := os.ReadFile("testdata/complete.xml")
	require.NoError(t, err)
	result, cfg := mustImport(t, testOptions(string(text)))
	require.Equal(t, "fabric:secret-zk", cfg.ZKPassword)
	require.Equal(t, "secret-token", cfg.Token)
	got := fmt.Sprintf("%s\n%s", result.Files[0].Content, result.Report)
	require.NotContains(t, got, "secret-")
	if *update {
		require.NoError(t, os.WriteFile("testdata/complete.golden", []byte(got), 0o644))
	}
	want, err := os.ReadFile("testdata/complete.golden")
	require.NoError(t, err)
	require.Equal(t, string(want), got, "review the difference, and run the test with -update")
}

func TestSeveralBrokers(t *testing.T) {
	o := testOptions(`<beans><broker brokerName="a" useVirtualTopics="false"/><broker brokerName="b"/></beans>`)
	result, _ := mustImport(t, o)
	require.Equal(t, "broker-name: a, default-virtual-topics: false", flowConfig(t, result))
	require.Equal(t, "<broker>", listUnsupported(result.Report))
	require.Contains(t, result.Report.String(), "--broker b")

	o.Broker = "b"
	result, _ = mustImport(t, o)
	require.Equal(t, "broker-name: b", flowConfig(t, result))
	require.Zero(t, result.Report.Count(Unsupported))

	o.Broker = "c"
	_, err := Import(o)
	require.ErrorContains(t, err, "one of a, b")
}

func TestImportedFiles(t *testing.T) {
	result, _ := mustImport(t, testOptions(
		`<beans><import resource="classpath:more.xml"/><import resource="missing.xml"/>
		<import resource="http://127.0.0.1/remote.xml"/><broker destinations="#q"/></beans>`,
		"conf/more.xml",
		"<beans>\n<import resource='activemq.xml'/><queue id='q' physicalName='a'/><camelContext xmlns='http://activemq.apache.org/camel/schema/spring' a='${body}'/></beans>",
	))
	require.Equal(t, "declare: [/queue/a]", flowConfig(t, result))
	require.Equal(t, "<import>, <import>, <camelContext>", listUnsupported(result.Report))
	last := result.Report.Items[2]
	require.Equal(t, "conf/more.xml:2", fmt.Sprintf("%s:%d", last.File, last.Line))
}

// webServerBeans has the structure of the jetty.xml in ActiveMQ 5.17 and 6.1.
const webServerBeans = `<bean id="port" class="org.apache.activemq.web.WebConsolePort"><property name="host" value="${jetty.host}"/></bean>
	<bean id="login" class="com.example.LoginService"/>
	<bean id="server" class="org.eclipse.jetty.server.Server"><property name="login" ref="login"/><property name="handlers"><list>
	  <bean class="org.eclipse.jetty.webapp.WebAppContext"><property name="contextPath" value="/api"/></bean>
	  <bean class="org.eclipse.jetty.webapp.WebAppContext"><property name="contextPath" value="/fileserver"/></bean>
	</list></property></bean>
	<bean class="org.springframework.beans.factory.config.MethodInvokingFactoryBean"><property name="targetObject" ref="server"/></bean>`

func TestWebServerIsOneWarning(t *testing.T) {
	for _, c := range []struct{ resource, file, content, mentions, unsupported string }{
		{resource: "jetty.xml", mentions: "The file was not read"},
		{resource: "${elsewhere}/jetty.xml", mentions: "The file was not read"},
		{
			resource: "jetty.xml",
			file:     "jetty.xml",
			content:  webServerBeans,
			mentions: "does not serve /fileserver either",
		},
		{resource: "console.xml", file: "console.xml", content: webServerBeans},
		{
			resource: "jetty-spring.xml",
			file:     "jetty-spring.xml",
			content:  `<bean class="org.apache.activemq.spring.jetty.JettyServerBean"/>`,
		},
		{
			resource:    "jetty.xml",
			file:        "jetty.xml",
			content:     webServerBeans + `<camelContext/><bean class="com.example.Job"/>`,
			unsupported: "<camelContext>, <bean Job>",
		},
	} {
		result, _ := mustImport(t, testOptions(`<beans><broker/><import resource="`+c.resource+`"/></beans>`,
			"conf/"+c.file, "<beans>"+c.content+"</beans>"))
		require.Equal(t, c.unsupported, listUnsupported(result.Report))
		found := slices.DeleteFunc(result.Report.Warnings, func(w Warning) bool {
			return !strings.Contains(w.Text, "REST API")
		})
		require.Len(t, found, 1)
		require.Equal(t, `<import resource="`+c.resource+`">`, found[0].Setting)
		require.Contains(t, found[0].Text, c.mentions)
	}

	result, _ := mustImport(t, testOptions(`<beans><broker/>`+webServerBeans+`<import resource="jetty-routes.xml"/></beans>`))
	require.Equal(t, "<import>", listUnsupported(result.Report))
	require.Equal(t, 1, strings.Count(result.Report.String(), "REST API"))
}

// The document has the elements and attributes of the stock file of ActiveMQ 6.2.
func TestStockFileHasNoUnsupportedSetting(t *testing.T) {
	result, _ := mustImport(t, testOptions(`<beans>
		<bean class="org.springframework.context.support.PropertySourcesPlaceholderConfigurer">
		  <property name="localOverride" value="true"/>
		  <property name="locations"><value>file:${activemq.conf}/credentials.properties</value></property>
		</bean>
		<broker brokerName="localhost" dataDirectory="${activemq.data}" id="broker">`+
		policyEntries(pendingLimitEntry(`topic=">"`, `<constantPendingMessageLimitStrategy limit="1000"/>`))+
		transportConnectors("tcp://0.0.0.0:61616?maximumConnections=1000&amp;wireFormat.maxFrameSize=10485760")+`
		  <managementContext><managementContext createConnector="false"/></managementContext>
		  <persistenceAdapter><kahaDB directory="${activemq.data}/kahadb"/></persistenceAdapter>
		  <systemUsage><systemUsage>
		    <memoryUsage><memoryUsage percentOfJvmHeap="70"/></memoryUsage>
		    <storeUsage><storeUsage limit="100 gb"/></storeUsage>
		    <tempUsage><tempUsage limit="50 gb"/></tempUsage>
		  </systemUsage></systemUsage>
		  <shutdownHooks><bean class="org.apache.activemq.hooks.SpringContextHook"/></shutdownHooks>
		</broker><import resource="jetty.xml"/></beans>`, "conf/jetty.xml", "<beans>"+webServerBeans+"</beans>"))
	require.Empty(t, listUnsupported(result.Report))
}

func TestSpringSyntax(t *testing.T) {
	result, _ := mustImport(t, testOptions(`<beans xmlns:p="http://www.springframework.org/schema/p" xmlns:amq="urn:amq">
		<bean id="dlq" class="org.apache.activemq.command.ActiveMQQueue"><constructor-arg value="dead"/></bean>
		<bean id="strategy" class="org.apache.activemq.broker.region.policy.SharedDeadLetterStrategy" p:deadLetterQueue-ref="dlq"/>
		<bean class="org.apache.activemq.xbean.XBeanBrokerService" init-method="start">
		  <property name="transportConnectorURIs"><list><value>stomp://0.0.0.0:7000</value></list></property>
		  <property name="destinationPolicy"><amq:policyMap><property name="policyEntries"><list>
		    <bean class="org.apache.activemq.broker.region.policy.PolicyEntry" p:prioritizedMessages="true">
		      <property name="queue"><value>a</value></property>
		      <property name="deadLetterStrategy" ref="strategy"/>
		      <property name="maxPageSize" value="1"/>
		      <property name="unknown" value="1"/>
		    </bean>
		  </list></property></amq:policyMap></property>
		</bean></beans>`))
	require.Equal(
		t,
		"listen-stomp: 0.0.0.0:7000, plain: [stomp], destinations: [{match: /queue/a, dead-letter: {queue: dead}, ignore-priority: false}]",
		flowConfig(t, result),
	)
	require.Equal(t, "<property unknown>", listUnsupported(result.Report))
}

func TestBlueprintDefaults(t *testing.T) {
	result, _ := mustImport(t, testOptions(`<blueprint xmlns:cm="urn:cm">
		<cm:property-placeholder persistent-id="broker" update-strategy="reload">
		  <cm:default-properties><cm:property name="name" value="a"/></cm:default-properties>
		</cm:property-placeholder>
		<broker brokerName="${name}"/></blueprint>`))
	require.Equal(t, "broker-name: a", flowConfig(t, result))
	require.Empty(t, listUnsupported(result.Report))
	require.Contains(t, result.Report.String(), "--properties")
}

func TestBeansWithoutEffectAreNotNeeded(t *testing.T) {
	result, _ := mustImport(t, testOptions(`<beans><description>Set ${name}.</description><queue id="q" physicalName="a"/>`+
		`<broker/></beans>`))
	require.Empty(t, listUnsupported(result.Report))
}
