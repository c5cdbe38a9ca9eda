"""The dashboard's rows, in order, with those about hand-overs, failures and agents."""

from deploy.monitoring.fleet import FLEET
from deploy.monitoring.one_upgrade import ONE_UPGRADE
from deploy.monitoring.panels import BYTES, QUARTER, SECONDS, Kind, Panel, Row
from deploy.monitoring.queries import AGENTS, ONLY_AGENTS, WINDOW, percentiles, total_increase

HAND_OVER = Row(
    "Hand-over",
    tuple(
        Panel(
            title,
            Kind.LINES,
            what,
            percentiles(f"hotupgrade_agent_{part}_seconds"),
            unit=SECONDS,
            width=QUARTER,
        )
        for title, part, what in (
            ("Fetch", "fetch", "Time to fetch, verify and store the artifact."),
            ("Start", "listen", "Until the new process listens: the app's start time."),
            ("Switch", "flip", "From the command until new connections go to the new process."),
            ("Rollback", "rollback", "From its cause until new connections go to the old process."),
            ("Drain", "drain", "From the old process' last new connection to its end."),
        )
    ),
)

FAILURES = Row(
    "Failures",
    (
        Panel(
            "Upgrades of pods by result",
            Kind.BARS,
            "Each counts one pod and one revision.",
            ((total_increase("hotupgrade_agent_upgrades_total", "result"), "{{result}}"),),
        ),
        Panel(
            "Pods that failed, by reason",
            Kind.BARS,
            "docs/troubleshoot.md explains the reasons.",
            (
                (
                    total_increase(
                        "hotupgrade_agent_upgrades_total", "reason", matching='{result="failed"}'
                    )
                    + " > 0",
                    "{{reason}}",
                ),
            ),
        ),
        Panel(
            "Versions rolled back, by reason",
            Kind.BARS,
            "The reason of the first failed pod, or AnalysisFailed.",
            (
                (
                    total_increase("hotupgrade_operator_rejections_total", "reason") + " > 0",
                    "{{reason}}",
                ),
            ),
        ),
    ),
)

AGENT_HEALTH = Row(
    "Agents",
    (
        Panel(
            "Agents and launchers",
            Kind.LINES,
            "All three must be equal.",
            (
                (f"count({AGENTS})", "agents"),
                (f"sum({AGENTS})", "launchers that respond"),
                ("sum(hotupgrade_agent_hot_capable)", "pods that can hand over"),
            ),
        ),
        Panel(
            "Memory of an agent",
            Kind.LINES,
            "Of its Python process, which the supervisor restarts at 80 MiB.",
            (
                (f"quantile(0.5, process_resident_memory_bytes {ONLY_AGENTS})", "median"),
                (f"max(process_resident_memory_bytes {ONLY_AGENTS})", "most"),
            ),
            unit=BYTES,
        ),
        Panel(
            "Restarts",
            Kind.LINES,
            "A restart of an agent or an app does not make the pod unready.",
            (
                (f"sum(changes(process_start_time_seconds[{WINDOW}]) {ONLY_AGENTS})", "agents"),
                ("sum(hotupgrade_agent_app_restarts)", "apps, by the launcher"),
            ),
        ),
    ),
)

ROWS = (FLEET, ONE_UPGRADE, HAND_OVER, FAILURES, AGENT_HEALTH)
