import store
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import re_path


def order(request):
    store.request(request.method, request.path)
    return HttpResponse(headers={"X-Version": store.VERSION})


settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], TIME_ZONE=None)
urlpatterns = [re_path("", order)]
application = get_wsgi_application()
