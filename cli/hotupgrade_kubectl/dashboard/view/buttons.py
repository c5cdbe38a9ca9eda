"""The buttons that the state and the user's rights allow. The state is judged by the function with
which the operator handles a request."""

from dataclasses import dataclass
from datetime import datetime

from hotupgrade_api.request import Request, Verb
from hotupgrade_api.resource_status import DeliveryWay, Phase
from hotupgrade_kubectl.commands.request_check import refusal
from hotupgrade_kubectl.commands.undo import stable_versions_of
from hotupgrade_kubectl.dashboard.view.words import Tone, View
from hotupgrade_kubectl.objects.hot_upgrade import HotUpgrade
from hotupgrade_operator.for_plugin.objects import follows_workload
from hotupgrade_operator.for_plugin.statuses import revisions, stable_versions

# The label, its tone, and the question before it is carried out.
REQUESTS = {
    Verb.PROMOTE: ("Promote", Tone.NEW, ""),
    Verb.PROMOTE_FULL: ("Promote fully", Tone.PLAIN, "Skip all remaining steps of {target}?"),
    Verb.RESUME: ("Resume", Tone.PLAIN, ""),
    Verb.PAUSE: ("Pause", Tone.PLAIN, ""),
    Verb.RETRY: ("Retry", Tone.PLAIN, "Try {target} again, from the first step?"),
    Verb.RESTART: ("Restart", Tone.PLAIN, "Start the app again, with today's configuration?"),
    Verb.ABORT: ("Abort", Tone.BAD, "Roll {target} back to {stable} in every pod?"),
}


@dataclass(frozen=True)
class Rights:
    request: bool = False  # patch the HotUpgrade
    set_image: bool = False  # patch its workload
    read_agents: bool = False  # get pods/proxy


class Press(View, frozen=True):
    """What the page sends for a button. to: for `undo`, the version."""

    verb: Verb
    state: str
    to: str = ""


class Button(View, frozen=True):
    label: str
    tone: Tone
    question: str
    press: Press


def state_of(found: HotUpgrade, verb: Verb) -> str:
    """What a button is meant for. A late click must not act on another version, and must not
    promote another step."""
    step = f"/{found.status.current_step_index}" if verb is Verb.PROMOTE else ""
    return f"{found.metadata.generation}/{found.wanted}{step}"


def buttons(found: HotUpgrade, rights: Rights, now: datetime) -> list[Button]:
    if found.problem or not found.is_observed:
        return []
    made = []
    has_steps = found.status.current_step_index < len(found.spec.strategy.steps)
    useful = {Verb.PROMOTE_FULL: has_steps, Verb.RESTART: found.status.phase == Phase.STABLE}
    for verb, (label, tone, question) in REQUESTS.items():
        is_useful = useful.get(verb, True)
        if rights.request and is_useful and not refusal(Request(verb, "page"), found, now):
            asked = question.format(target=found.target, stable=found.stable)
            made.append(Button(label, tone, asked, Press(verb, state_of(found, verb))))
    # After a rollback, the workload still names the failed image.
    can_undo = follows_workload(found.spec.artifact) or not found.is_rejected
    if can_undo and not found.is_under_way and (back := _previous(found)):
        made += filter(None, [undo_button(found, back, rights, now)])
    return made


def undo_button(
    found: HotUpgrade, version: stable_versions.StableVersion, rights: Rights, now: datetime
) -> Button | None:
    if follows_workload(found.spec.artifact):
        allowed = rights.set_image and version.key != found.status.image.ref
        ref, name = found.spec.workload_ref, version.names[0]
        question = f"Set the image of {ref.kind} {ref.name} to {version.key}?"
    else:
        wanted = Request(Verb.UNDO_TO, f"{version.key}/page")
        allowed = rights.request and not refusal(wanted, found, now)
        name = found.name_of(version.key, "")
        question = f"Roll back to {name} in every pod, without steps?"
    if found.is_halted or found.status.delivery.way == DeliveryWay.STOP_FIRST:
        question += " The present version may have migrated the data."
    press = Press(Verb.UNDO, state_of(found, Verb.UNDO), version.key)
    return Button(f"Undo to {name}", Tone.PLAIN, question, press) if allowed else None


def _previous(found: HotUpgrade) -> stable_versions.StableVersion | None:
    """What `undo` goes back to."""
    versions = stable_versions_of(found)
    if follows_workload(found.spec.artifact):
        return next((each for each in versions if each.key != found.status.image.ref), None)
    revision = revisions.previous_stable(found.status).revision
    return next((each for each in versions if each.key == revision), None)
