package client

import _ "k8s.io/client-go/rest"
