module hotupgrade.io/tests/kubeletprobe

go 1.27.0
