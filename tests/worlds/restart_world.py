"""A simulated cluster whose app reads a ConfigMap. Each kubelet notices a change by itself."""

from dataclasses import dataclass, field, replace

import msgspec

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.restart import ObjectChanges, RestartOn, Values
from hotupgrade_api.revision import restart_of
from hotupgrade_operator.objects.kube.env_expansion import Variable
from hotupgrade_operator.objects.kube.pod_template import Container
from hotupgrade_operator.objects.records.hold import Hold, HoldRecord, HoldState
from hotupgrade_operator.objects.template_settings import TemplateSettings
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.model.actions import StartUpgrade
from tests.worlds.examples import template_of
from tests.worlds.image_world import ImageWorld
from tests.worlds.world import world

OBJECT = "ConfigMap settings"


@dataclass
class RestartWorld(ImageWorld):
    content: str = "first"  # in the API server; the app does not start with "broken"
    mounted: dict[str, str] = field(default_factory=dict)  # by pod; default: "first"
    tried: dict[str, str] = field(default_factory=dict)  # by pod: at its last restart
    commands: list[StartUpgrade] = field(default_factory=list)
    level: str = "info"  # of the template's variable

    def sync(self, *names):
        """These kubelets update their volumes; default: all."""
        for pod in self.seen.pods:
            if pod.name in names or not names:
                self.mounted[pod.name] = self.content
                self._report(pod)

    def set_level(self, level, image=""):
        """As a Helm release: the webhook holds the rollout."""
        before = self.seen.workload.hold.record
        good = before.good_settings if before else TemplateSettings({"LEVEL": self.level})
        self.level, image = level, image or self.image
        new = TemplateSettings({"LEVEL": level})
        record = HoldRecord("web", image, self.image, "", good_settings=good)
        self.change_workload(
            hold=Hold(HoldState.NEW, record, new_settings=None if new == good else new),
            spec=template_of(app(image, level)),
            settings_digest=new.digest,
        )

    def replace_pod(self, old):
        super().replace_pod(old)
        new = self.seen.pods[-1]
        self.mounted[new.name] = self.tried[new.name] = self.content
        self.put(watching(new))

    def command(self, action):
        super().command(action)
        if not isinstance(action, StartUpgrade):
            return
        self.commands.append(action)
        given = action.configuration
        if given and given.values is Values.READ:
            self.mounted[action.pod.name] = self.tried[action.pod.name] = self.content
            self._report(action.pod, restart_of(action.target.revision))
            if "broken" in (self.content, given.variables.get("LEVEL")):
                self.fail(action.pod, FailureReason.PROCESS_EXITED, "exit 4")

    def fetch(self, action):
        """A restart has its program already."""
        given = action.configuration
        if restart_of(action.target.revision) or (given and given.values is Values.RESTORE):
            self.fetched(action.pod)
        else:
            super().fetch(action)

    def restarts(self):
        """The revisions of those that pods were told to make."""
        revisions = (each.target.revision for each in self.commands)
        return [each for each in dict.fromkeys(revisions) if restart_of(each)]

    def _report(self, pod, restart=0):
        restart = restart or self.find(pod.name).agent.objects.restart
        differs = self.mounted.get(pod.name, "first") != self.tried.get(pod.name, "first")
        at = int(self.now.timestamp())
        objects = ObjectChanges(restart=restart, changed=[OBJECT] * differs, changed_at=at)
        self.change(pod, objects=objects)


def app(image="app:1", level="info"):
    variables = (Variable("LEVEL", level),)
    return Container("web", ("/app/server",), (), image, variables)


def watching(pod):
    agent = msgspec.structs.replace(pod.agent, objects=ObjectChanges())
    return msgspec.structs.replace(pod, agent=agent, watches=("ConfigMap",))


def restart_world(artifact, on=(RestartOn.CONFIG_MAP,), **more):
    """Its three pods run the artifact."""
    seen = world(artifact, 3, restart_on=list(on), **more).seen
    pods = tuple(map(watching, seen.pods))
    made = RestartWorld(
        replace(
            seen, pods=pods, workload=Workload(spec=template_of(app()), objects={"web": (OBJECT,)})
        )
    )
    made.settle()
    made.commands.clear()
    return made
