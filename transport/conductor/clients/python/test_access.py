import json
import os
import urllib.request

import pytest
from conductor.client.automator.task_runner import TaskRunner
from conductor.client.configuration.configuration import Configuration
from conductor.client.configuration.settings.authentication_settings import AuthenticationSettings
from conductor.client.http.models import StartWorkflowRequest
from conductor.client.http.models.create_or_update_application_request import CreateOrUpdateApplicationRequest
from conductor.client.http.models.subject_ref import SubjectRef, SubjectType
from conductor.client.http.models.target_ref import TargetRef, TargetType
from conductor.client.http.rest import ApiException
from conductor.client.orkes.models.access_type import AccessType
from conductor.client.orkes.models.metadata_tag import MetadataTag
from conductor.client.orkes_clients import OrkesClients
from conductor.client.worker.worker import Worker
from conductor.client.workflow.task.simple_task import simple_task

from conftest import PATIENCE, eventually

pytestmark = pytest.mark.skipif(os.environ.get("SECURE") == "0", reason="SECURE=0 disables access control")


@pytest.fixture(scope="module")
def admin():
    """The authorization client, which connects after the cluster key and the CA have rotated."""

    def rotated():
        with urllib.request.urlopen(os.environ["PAWL_FAULTS"], timeout=PATIENCE) as answer:
            return json.load(answer)["rotations"] > 0

    eventually("the cluster key and the CA have rotated", rotated)
    return OrkesClients(Configuration()).get_authorization_client()


def configuration(key_id, secret):
    return Configuration(authentication_settings=AuthenticationSettings(key_id=key_id, key_secret=secret))


def status_of(call, *arguments):
    """Returns the HTTP status of a call that must fail."""
    with pytest.raises(ApiException) as failure:
        call(*arguments)
    return failure.value.status


def test_application_has_a_name_tags_roles_and_access_keys(admin):
    app = admin.create_application(CreateOrUpdateApplicationRequest("Billing (test)"))
    assert admin.update_application(CreateOrUpdateApplicationRequest("Billing"), app.id).name == "Billing"
    assert app.id in [found.id for found in admin.list_applications()]
    admin.set_application_tags([MetadataTag("team", "payments"), MetadataTag("tier", "1")], app.id)
    admin.delete_application_tags([MetadataTag("tier", "1")], app.id)
    assert [(tag.key, tag.value) for tag in admin.get_application_tags(app.id)] == [("team", "payments")]

    key = admin.create_access_key(app.id)
    assert admin.get_app_by_access_key_id(key.id)["id"] == app.id
    own = OrkesClients(configuration(key.id, key.secret))
    metadata = own.get_metadata_client()
    assert own.get_authorization_client().get_user_info_from_token()["id"] == "app:" + app.id
    assert status_of(metadata.get_all_task_defs) == 403
    admin.add_role_to_application_user(app.id, "WORKFLOW_MANAGER")
    assert metadata.get_all_task_defs()
    assert admin.toggle_access_key_status(app.id, key.id).status == "INACTIVE"
    assert status_of(metadata.get_all_task_defs) == 401

    admin.delete_access_key(app.id, key.id)
    assert admin.get_access_keys(app.id) == []
    admin.delete_application(app.id)
    assert status_of(admin.get_application, app.id) == 404


def granted_work() -> dict:
    return {"ok": True}


def test_restricted_worker_reaches_only_its_domain(cluster, admin):
    app = admin.create_application(CreateOrUpdateApplicationRequest("worker"))
    admin.add_role_to_application_user(app.id, "WORKER")
    target = TargetRef(TargetType.DOMAIN, "py_granted")
    admin.grant_permissions(SubjectRef(SubjectType.USER, "app:" + app.id), target, [AccessType.EXECUTE])
    assert [subject.id for subject in admin.get_permissions(target)["EXECUTE"]] == ["app:" + app.id]
    key = admin.create_access_key(app.id)

    cluster.define("py_restricted", simple_task("py_guarded", "task", {}))
    workflow_id = cluster.workflows.start_workflow(StartWorkflowRequest(name="py_restricted", task_to_domain={"*": "py_granted"}))
    runner = TaskRunner(Worker("py_guarded", granted_work, domain="py_granted"), configuration(key.id, key.secret))
    eventually("the worker has completed its task", lambda: runner.run_once() or cluster.workflows.get_workflow(workflow_id).status == "COMPLETED")

    own = OrkesClients(configuration(key.id, key.secret))
    assert status_of(own.get_task_client().batch_poll_tasks, "py_guarded") == 403
    assert status_of(own.get_workflow_client().get_workflow, workflow_id) == 403


def test_wrong_secret_is_refused_without_a_flood_of_requests(admin):
    key = admin.create_access_key(admin.create_application(CreateOrUpdateApplicationRequest("wrong")).id)
    assert status_of(admin.generate_token, key.id, "0" * 64) == 401
    metadata = OrkesClients(configuration(key.id, "0" * 64)).get_metadata_client()
    assert status_of(metadata.get_all_task_defs) == 401
    # The SDK calls /token recursively if the response of that route says INVALID_TOKEN.
    assert metadata.api_client._token_refresh_failures < 5
