package envoy

const ServiceName = serviceName
