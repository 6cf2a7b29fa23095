# The loop of distcloud-pacemaker.service. It keeps Pacemaker's node attribute "distcloud" at 0 while this machine's side
# serves, and sets it to 1 after five noes in a row. Fewer may come from a reload or a busy machine (trap H12).

# Pacemaker ends with 100 when it hears that its own node was fenced, and then expects the reboot that a power switch
# would bring. Nor does anything restart a corosync that has crashed. What an administrator has stopped stays stopped.
has_given_up() {
	systemctl --quiet is-failed corosync || [ "$(systemctl show --value -p ExecMainStatus pacemaker)" = 100 ]
}

# The check of `distcloud ha status` must not delay the attribute.
while sleep 60; do distcloud-ha watch; done &

noes=0
while sleep 1; do
	distcloud quorate >/dev/null
	case $? in # Anything else is no answer: a slip in the configuration must not kill guests.
	0) noes=0 ;;
	1) noes=$((noes + 1)) ;;
	esac
	if ! timeout 5 attrd_updater --name distcloud --update $((noes >= 5)) 2>/dev/null && has_given_up; then
		echo "starting corosync and Pacemaker again"
		systemctl --no-block --job-mode=fail start corosync pacemaker
	fi
done
