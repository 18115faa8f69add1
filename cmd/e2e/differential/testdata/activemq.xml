<!-- The test expands this Go template for each setup, writes broker.properties, and starts both brokers. -->
<beans xmlns="http://www.springframework.org/schema/beans"
  xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
  xsi:schemaLocation="http://www.springframework.org/schema/beans http://www.springframework.org/schema/beans/spring-beans-2.0.xsd
  http://activemq.apache.org/schema/core http://activemq.apache.org/schema/core/activemq-core.xsd">

  <bean class="org.springframework.beans.factory.config.PropertyPlaceholderConfigurer">
    <property name="locations"><value>file:${activemq.conf}/broker.properties</value></property>
  </bean>

  <broker xmlns="http://activemq.apache.org/schema/core" brokerName="mq" useJmx="false" dataDirectory="${activemq.data}"
    schedulerSupport="true">
    <!-- Programs run concurrently, so each needs its own dead-letter queues. -->
    <destinationPolicy>
      <policyMap>
        <policyEntries>
          <policyEntry queue=">">
            <deadLetterStrategy><individualDeadLetterStrategy queuePrefix="DLQ."/></deadLetterStrategy>
          </policyEntry>
          <policyEntry topic=">">
            <deadLetterStrategy><individualDeadLetterStrategy topicPrefix="DLQ."/></deadLetterStrategy>
          </policyEntry>
        </policyEntries>
      </policyMap>
    </destinationPolicy>

    <persistenceAdapter>
      <kahaDB directory="${activemq.data}/kahadb" journalDiskSyncStrategy="never"
        {{if .StoreLimit}}journalMaxFileLength="1mb" cleanupInterval="500" checkpointInterval="500"{{end}}/>
    </persistenceAdapter>

    {{if .Logins}}
    <plugins>
      <simpleAuthenticationPlugin>
        <users>
          <authenticationUser username="admin" password="admin-secret" groups="users,admins"/>
          <authenticationUser username="clerk" password="clerk-secret" groups="users,readers,writers"/>
          <authenticationUser username="reader" password="reader-secret" groups="users,readers"/>
          <authenticationUser username="writer" password="writer-secret" groups="users,writers"/>
        </users>
      </simpleAuthenticationPlugin>
      <authorizationPlugin>
        <map>
          <authorizationMap>
            <authorizationEntries>
              <authorizationEntry queue=">" read="admins" write="admins" admin="users"/>
              <authorizationEntry topic=">" read="admins" write="admins" admin="users"/>
              <authorizationEntry topic="ActiveMQ.Advisory.>" read="users" write="users" admin="users"/>
              <authorizationEntry queue="*.public.>" read="users" write="users" admin="users"/>
              <authorizationEntry topic="*.public.>" read="users" write="users" admin="users"/>
              <authorizationEntry queue="*.orders.*" read="readers" write="writers" admin="users"/>
              <authorizationEntry topic="*.orders.*" read="readers" write="writers" admin="users"/>
            </authorizationEntries>
          </authorizationMap>
        </map>
      </authorizationPlugin>
    </plugins>
    {{end}}

    {{if .StoreLimit}}
    <systemUsage>
      <systemUsage>
        <storeUsage><storeUsage limit="{{.StoreLimit}}"/></storeUsage>
      </systemUsage>
    </systemUsage>
    {{end}}

    <transportConnectors>
      <transportConnector name="openwire" uri="tcp://${openwire.address}"/>
      <transportConnector name="stomp" uri="stomp://${stomp.address}"/>
    </transportConnectors>
  </broker>
</beans>
