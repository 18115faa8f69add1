package xmlimport

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// placeholderOptions returns the options for a broker that declares the named queue on line 2.
func placeholderOptions(configurers, name string) Options {
	var doubling strings.Builder
	for i := range 30 {
		fmt.Fprintf(&doubling, "double%d=${double%d}${double%[2]d}\n", i, i+1)
	}
	o := testOptions(
		"<beans>"+configurers+"\n"+`<broker><destinations><queue physicalName="`+name+
			`"/></destinations></broker></beans>`,
		"conf/first.properties",
		"# comment\nfile = first\nall: first\nlatin=caf\xe9\nlong=a\\\n  b\nindirect=${file}\nloop=${back}\nback=x${loop}\npassword=secret\n"+
			doubling.String()+"double30=",
		"conf/second.properties",
		"all=second",
		"extra.properties",
		"extra=file\nset=file",
	)
	o.PropertyFiles = []string{"extra.properties"}
	o.Properties = map[string]string{"set": "flag", "key": "file"}
	o.LookupEnv = mapSource(map[string]string{"all": "environment", "ONLY": "environment"})
	return o
}

func configurer(properties string) string {
	return `<bean class="org.springframework.beans.factory.config.PropertyPlaceholderConfigurer">` + properties +
		`<property name="locations"><list><value>file:${activemq.conf}/first.properties</value><value>file:/opt/other/second.properties</value></list></property>` +
		`<property name="properties"><props><prop key="all">inline</prop><prop key="own">inline</prop></props></property></bean>`
}

func TestPlaceholders(t *testing.T) {
	standard := configurer("")
	for _, c := range []struct{ configurers, name, want string }{
		{standard, "${file}.${own}.${latin}.${long}", "first.inline.café.ab"},
		{standard, "${all}.${ONLY}.${extra}.${set}", "second.environment.file.flag"},
		{standard, "${none:a:b}.${none:${none:${file}}}.${file:unused}${none:}", "a:b.first.first"},
		{standard, "${${key}}.${indirect}.${open", "first.first.${open"},
		{standard, "#{systemEnvironment['ONLY']}.#{ systemProperties['none'] ?: 'x' }", "environment.x"},
		{configurer(`<property name="localOverride" value="true"/>`), "${all}", "inline"},
		{configurer(`<property name="systemPropertiesModeName" value="SYSTEM_PROPERTIES_MODE_OVERRIDE"/>`), "${all}", "environment"},
		{configurer(`<property name="systemPropertiesMode" value="2"/>`), "${all}", "environment"},
		{
			`<c:property-placeholder xmlns:c="urn:c" location="classpath:first.properties, missing" ignore-unresolvable="true"/>`,
			"${all}.${file}",
			"environment.first",
		},
	} {
		result, _ := mustImport(t, placeholderOptions(c.configurers, c.name))
		require.Equal(t, "declare: [/queue/"+c.want+"]", flowConfig(t, result))
		require.Zero(t, result.Report.Count(Unsupported), "%s", result.Report)
	}
}

func TestPlaceholderErrors(t *testing.T) {
	for name, want := range map[string]string{
		"${password}${none}":    "activemq.xml:2: unresolved placeholder ${none}",
		"${one}${${two}}${one}": "activemq.xml:2: unresolved placeholder ${one}, ${two}\n",
		"${loop}":               "activemq.xml:2: the placeholder ${loop} refers to itself",
		"${double0}":            "expand to too much text",
		strings.Repeat("${", 100) + strings.Repeat("}", 100): "nested too deeply",
	} {
		_, err := Import(placeholderOptions(configurer(""), name))
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "secret")
	}
	_, err := Import(placeholderOptions(`<property-placeholder location="missing.properties"/>`, "${none}"))
	require.ErrorContains(t, err, "cannot read conf/missing.properties")
}

func TestPlaceholderErrorsDoNotQuotePasswords(t *testing.T) {
	const hidden = "activemq.xml:1: unresolved placeholder inside a password"
	user := func(attributes string) string {
		return "<plugins>" + simplePlugin("", "<authenticationUser "+attributes+"/>") + "</plugins>"
	}
	store := `<persistenceAdapter><replicatedLevelDB><property name="zkPassword"><value>${secret}b</value></property>` +
		`</replicatedLevelDB></persistenceAdapter>`
	for element, want := range map[string]string{
		user(`password="a${secret}b"`): hidden,
		user(`password="${defined}"`):  hidden,
		store:                          hidden,
		replicatedStore(`securityToken="a${secret}"`): hidden,
		user(`password="${name}"`):                    "unresolved placeholder ${name}",
		user(`password="${indirect}"`):                "unresolved placeholder ${name}",
		user(`username="a${name}"`):                   "unresolved placeholder ${name}",
	} {
		o := testOptions("<broker>" + element + "</broker>")
		o.Properties = map[string]string{"defined": "a${secret}b", "indirect": "${name}"}
		_, err := Import(o)
		require.ErrorContains(t, err, want, element)
		require.NotContains(t, err.Error(), "secret")
	}
}

func TestUnusedPlaceholdersNeedNoValue(t *testing.T) {
	for _, c := range []struct{ beans, attributes, content, unsupported string }{
		{
			beans:      `<bean id="db" class="org.apache.commons.dbcp2.BasicDataSource"><property name="password" value="a${x}"/></bean>`,
			attributes: `dataDirectory="${x}" useJmx="${x}"`,
			content:    `<persistenceAdapter><jdbcPersistenceAdapter dataSource="#db"/></persistenceAdapter>`,
		},
		{beans: `<property-placeholder location="${x}/db.properties"><properties><props><prop key="a">${x}</prop></props>` +
			`</properties></property-placeholder>`},
		{content: replicatedStore(`hostname="${x}" bind="tcp://${x}:0"`) + `<sslContext><sslContext keyStorePassword="${x}"/>` +
			`</sslContext>`},
		{content: transportConnectors("tcp://h:1?backlog=${x}&amp;maximumConnections=1")},
		{content: transportConnectors("amqp://h:${x}?maximumConnections=${x}"), unsupported: "<transportConnector>"},
		{
			content:     `<networkConnectors><networkConnector uri="static:(${x})"/></networkConnectors>`,
			unsupported: "<networkConnector>",
		},
		{beans: `<broker brokerName="${x}"/>`, unsupported: "<broker>"},
	} {
		result, _ := mustImport(t, testOptions("<beans><broker "+c.attributes+">"+c.content+"</broker>"+c.beans+"</beans>"))
		require.Equal(t, c.unsupported, listUnsupported(result.Report))
		require.NotContains(t, result.Report.String(), "properties file")
	}
}

func TestUsedPlaceholdersNeedAValue(t *testing.T) {
	for _, text := range []string{
		`<broker brokerName="${x}"/>`,
		`<broker populateJMSXUserID="${x}"/>`,
		`<broker plugins="#${x}"/>`,
		`<broker><plugins><ref bean="${x}"/></plugins></broker>`,
		`<broker><plugins><bean class="${x}"/></plugins></broker>`,
		`<broker/><import resource="${x}"/>`,
		"<broker>" + transportConnectors("${x}") + "</broker>",
		"<broker>" + transportConnectors("tcp://h:${x}") + "</broker>",
		"<broker>" + transportConnectors("tcp://h:1?${x}") + "</broker>",
		"<broker>" + transportConnectors("tcp://h:1?backlog=${y}&amp;maximumConnections=${x}") + "</broker>",
		"<broker>" + transportConnectors("ssl://h:1?needClientAuth=${x}") + "</broker>",
		"<broker>" + policyEntries(`<policyEntry queue="${x}" queuePrefetch="1"/>`) + "</broker>",
		`<broker><plugins><simpleAuthenticationPlugin><userPasswords><map><entry key="${x}" value="a"/></map></userPasswords></simpleAuthenticationPlugin></plugins></broker>`,
	} {
		_, err := Import(testOptions("<beans>" + text + "</beans>"))
		require.ErrorContains(t, err, "unresolved placeholder ${x}\n", text)
		require.NotContains(t, err.Error(), "${y}")
	}
}

func TestPlaceholderWarningsConcernUsedValues(t *testing.T) {
	for attribute, isUsed := range map[string]bool{"brokerName": true, "dataDirectory": false} {
		o := testOptions(`<beans><property-placeholder location="missing.properties"/><broker ` + attribute + `="${HOST}"/></beans>`)
		o.LookupEnv = mapSource(map[string]string{"HOST": "a"})
		result, _ := mustImport(t, o)
		require.Equal(t, isUsed, strings.Contains(result.Report.String(), "${HOST} was taken from the environment"))
		require.Equal(t, isUsed, strings.Contains(result.Report.String(), "A properties file was skipped"))
	}
}
