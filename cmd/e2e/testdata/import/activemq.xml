<!-- TestImportedClusterBehavesLikeActiveMQ starts both brokers from this file, and writes broker.properties. -->
<beans xmlns="http://www.springframework.org/schema/beans"
  xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
  xsi:schemaLocation="http://www.springframework.org/schema/beans http://www.springframework.org/schema/beans/spring-beans-2.0.xsd
  http://activemq.apache.org/schema/core http://activemq.apache.org/schema/core/activemq-core.xsd">

  <bean class="org.springframework.beans.factory.config.PropertyPlaceholderConfigurer">
    <property name="locations"><value>file:${activemq.conf}/broker.properties</value></property>
  </bean>

  <broker xmlns="http://activemq.apache.org/schema/core" brokerName="shop" useJmx="false" dataDirectory="${activemq.data}"
      schedulePeriodForDestinationPurge="200" offlineDurableSubscriberTimeout="1000" offlineDurableSubscriberTaskSchedule="200">

    <destinationPolicy>
      <policyMap>
        <policyEntries>
          <!-- The general entries come first, but the most specific entry applies. -->
          <policyEntry queue=">">
            <deadLetterStrategy><individualDeadLetterStrategy queuePrefix="DLQ."/></deadLetterStrategy>
          </policyEntry>
          <policyEntry queue="orders.>">
            <deadLetterStrategy><individualDeadLetterStrategy queuePrefix="" queueSuffix="${dead.suffix:.dead}"/></deadLetterStrategy>
          </policyEntry>
          <policyEntry queue="orders.special">
            <deadLetterStrategy><individualDeadLetterStrategy/></deadLetterStrategy>
          </policyEntry>
          <policyEntry queue="session.>" gcInactiveDestinations="true" inactiveTimeoutBeforeGC="1000"/>
        </policyEntries>
      </policyMap>
    </destinationPolicy>

    <destinationInterceptors>
      <virtualDestinationInterceptor>
        <virtualDestinations>
          <virtualTopic name="events.>" prefix="Group.*."/>
          <virtualTopic name="colors.>" prefix="Picky.*." selectorAware="true"/>
          <compositeQueue name="split">
            <forwardTo>
              <queue physicalName="split.all"/>
              <filteredDestination selector="amount > 100" queue="split.large"/>
            </forwardTo>
          </compositeQueue>
          <compositeQueue name="tap" forwardOnly="false">
            <forwardTo><queue physicalName="tap.copy"/></forwardTo>
          </compositeQueue>
        </virtualDestinations>
      </virtualDestinationInterceptor>
    </destinationInterceptors>

    <destinations>
      <queue physicalName="declared.empty"/>
      <queue physicalName="Group.declared.events.sale"/>
      <topic physicalName="declared.prices"/>
    </destinations>

    <persistenceAdapter><kahaDB directory="${activemq.data}/kahadb"/></persistenceAdapter>

    <plugins>
      <simpleAuthenticationPlugin anonymousAccessAllowed="true" anonymousGroup="guests">
        <users>
          <authenticationUser username="app" password="${app.password}" groups="apps"/>
          <authenticationUser username="auditor" password="audit" groups="auditors"/>
        </users>
      </simpleAuthenticationPlugin>
      <authorizationPlugin>
        <map>
          <authorizationMap>
            <authorizationEntries>
              <authorizationEntry queue=">" read="apps" write="apps" admin="apps"/>
              <authorizationEntry topic=">" read="apps" write="apps" admin="apps"/>
              <authorizationEntry queue="public.>" read="auditors" write="guests" admin="guests,auditors"/>
              <authorizationEntry topic="ActiveMQ.Advisory.>" read="guests,auditors" write="guests,auditors" admin="guests,auditors"/>
            </authorizationEntries>
          </authorizationMap>
        </map>
      </authorizationPlugin>
    </plugins>

    <transportConnectors>
      <transportConnector name="openwire" uri="tcp://${openwire.address}"/>
      <transportConnector name="stomp" uri="stomp://${stomp.address}"/>
    </transportConnectors>
  </broker>
</beans>
