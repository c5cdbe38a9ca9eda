"""`make bench-chart`: what a release of any Helm chart costs its clients, with and without
hotupgrade, beside the app's own restart.

options       the command line
installation  one copy of the chart in a namespace of its own, with a pod for the client
client        runs in that pod: new connections, and a pool of idle ones
protocols     one small request for each kind of server
own_restart   stops the old version and starts the new one, without the kubelet
upgrade       `helm upgrade --wait`, with and without hotupgrade; a broken one, and its rollback
table         the figures, as a row of a Markdown table
"""
