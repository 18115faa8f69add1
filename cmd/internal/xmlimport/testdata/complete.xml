<?xml version="1.0" encoding="UTF-8"?>
<beans xmlns="http://www.springframework.org/schema/beans" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
  xsi:schemaLocation="http://www.springframework.org/schema/beans http://www.springframework.org/schema/beans/spring-beans.xsd">
  <bean class="org.springframework.beans.factory.config.PropertyPlaceholderConfigurer">
    <property name="locations"><value>file:${activemq.conf}/credentials.properties</value></property>
  </bean>
  <bean id="logQuery" class="io.fabric8.insight.log.log4j.Log4jLogQuery" lazy-init="false" init-method="start"/>
  <broker xmlns="http://activemq.apache.org/schema/core" brokerName="shop" dataDirectory="${activemq.data}"
      schedulePeriodForDestinationPurge="10000"
      offlineDurableSubscriberTimeout="259200000">
    <destinationPolicy><policyMap><policyEntries>
      <policyEntry queue=">" memoryLimit="1mb" producerFlowControl="true">
        <deadLetterStrategy><individualDeadLetterStrategy queuePrefix="DLQ." processExpired="false"/></deadLetterStrategy>
      </policyEntry>
      <policyEntry queue="reply.>" gcInactiveDestinations="true" inactiveTimoutBeforeGC="600000"/>
      <policyEntry topic="prices.>">
        <pendingMessageLimitStrategy><constantPendingMessageLimitStrategy limit="1000"/></pendingMessageLimitStrategy>
      </policyEntry>
    </policyEntries></policyMap></destinationPolicy>
    <destinations><queue physicalName="orders"/><topic physicalName="prices"/></destinations>
    <destinationInterceptors><virtualDestinationInterceptor><virtualDestinations>
      <virtualTopic name="vt.>" prefix="P.*." selectorAware="true"/>
      <compositeQueue name="in"><forwardTo>
        <queue physicalName="orders"/>
        <filteredDestination selector="amount > 100" topic="large"/>
      </forwardTo></compositeQueue>
    </virtualDestinations></virtualDestinationInterceptor></destinationInterceptors>
    <managementContext><managementContext createConnector="false"/></managementContext>
    <persistenceAdapter>
      <replicatedLevelDB directory="${activemq.data}/leveldb" replicas="3" bind="tcp://0.0.0.0:0" hostname="mq1"
        zkAddress="${zk.hosts:zk1:2181,zk2}" zkPath="/activemq/stores" zkPassword="secret-zk" zkSessionTmeout="5s"
        sync="local_disk" securityToken="secret-token"/>
    </persistenceAdapter>
    <plugins>
      <statisticsBrokerPlugin/>
    </plugins>
    <systemUsage><systemUsage>
      <memoryUsage><memoryUsage percentOfJvmHeap="70"/></memoryUsage>
      <storeUsage><storeUsage limit="100 gb"/></storeUsage>
    </systemUsage></systemUsage>
    <transportConnectors>
      <transportConnector name="openwire" uri="tcp://0.0.0.0:61616?maximumConnections=1000&amp;wireFormat.maxFrameSize=104857600"/>
      <transportConnector name="amqp" uri="amqp://0.0.0.0:5672?maximumConnections=1000"/>
      <transportConnector name="stomp" uri="stomp+nio://0.0.0.0:61613?maximumConnections=1000"/>
      <transportConnector name="ws" uri="ws://0.0.0.0:61614?maximumConnections=1000"/>
    </transportConnectors>
    <shutdownHooks>
      <bean xmlns="http://www.springframework.org/schema/beans" class="org.apache.activemq.hooks.SpringContextHook"/>
    </shutdownHooks>
  </broker>
  <import resource="jetty.xml"/>
</beans>
