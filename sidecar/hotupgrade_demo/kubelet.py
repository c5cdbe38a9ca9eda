"""Runs the containers that the operator adds to the demo's pods, each as a process."""

import asyncio
from collections.abc import Sequence
from datetime import UTC, datetime

from hotupgrade_api import pod_layout as layout
from hotupgrade_demo.images import Images
from hotupgrade_demo.kinds import kind_of
from hotupgrade_demo.object_store import Object, ObjectStore
from hotupgrade_demo.pods import NAMESPACE, DemoPod


class Kubelet:
    """pods: may grow."""

    def __init__(self, objects: ObjectStore, images: Images, pods: Sequence[DemoPod]) -> None:
        self._objects = objects
        self._images = images
        self._pods = pods

    async def run(self) -> None:
        """Until cancelled."""
        while True:
            version = self._objects.version
            for pod in tuple(self._pods):
                await self._sync(pod)
            while not await self._objects.changes_after(version, 60):
                pass

    async def _sync(self, pod: DemoPod) -> None:
        found = self._objects.get("pods", NAMESPACE, pod.name)
        if found is None:
            return
        known = [each["name"] for each in _statuses(found)]
        added = found["spec"].get("ephemeralContainers", [])
        # One runs at a time, and a comparison waits for the listing.
        for container in sorted(added, key=lambda each: "--list" not in each["command"]):
            if container["name"] not in known:
                ended = await self._run(pod, container)
                await self._report(pod, {"name": container["name"], **ended})

    async def _report(self, pod: DemoPod, status: Object) -> None:
        found = self._objects.get("pods", NAMESPACE, pod.name)
        if found is not None:
            statuses = {"ephemeralContainerStatuses": [*_statuses(found), status]}
            after = {**found, "status": {**found["status"], **statuses}}
            await self._objects.put(kind_of("pods"), NAMESPACE, after)

    async def _run(self, pod: DemoPod, container: Object) -> Object:
        """The container's status. It runs `hotupgrade-launcher take ... PATH` or `compare`."""
        image = self._images.find(container["image"])
        if image is None:
            why = f"{container['image']}: not found"
            return {"state": {"waiting": {"reason": "ErrImagePull", "message": why}}}
        _, *options, last = [
            word.replace(layout.STORE_PATH, str(pod.store), 1).replace("$$", "$")
            for word in container["command"]
        ]
        # A process has no root folder of its own.
        of_image = [image.path(last)] if options[0] == "take" else [last, "--root", image.folder]
        process = await asyncio.create_subprocess_exec(
            *(pod.launcher, *options, *of_image),
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.STDOUT,
        )
        try:
            output, _ = await process.communicate()
        finally:
            if process.returncode is None:  # cancelled
                process.kill()
                await process.wait()
        ended = {
            "exitCode": process.returncode,
            "message": output.decode(errors="replace"),
            "finishedAt": datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ"),
        }
        return {"imageID": image.ref_with_digest, "state": {"terminated": ended}}


def _statuses(pod: Object) -> list[Object]:
    found: list[Object] = pod.get("status", {}).get("ephemeralContainerStatuses", [])
    return found
