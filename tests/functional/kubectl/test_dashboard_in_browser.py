"""The web page in Chromium. With SCREENSHOTS=FOLDER, each state is also saved as a picture."""

import os
from contextlib import asynccontextmanager

import pytest
from playwright.async_api import async_playwright, expect

from hotupgrade_demo.kinds import kind_of
from tests.functional.kubectl.web_page import Guarded, put_pods, put_state, served
from tests.third_party import chromium
from tests.worlds.analysed_upgrade import NEW

MARKUP = '<img src="/x" onerror="document.title=1"><b>bold</b>'
# The texts whose contrast is below 4.5:1: https://www.w3.org/TR/WCAG22/#contrast-minimum
FAINT = """() => {
  const rgba = (colour) => colour.match(/[\\d.]+/g).map(Number);
  const linear = (c) => (c /= 255) <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4;
  const light = ([r, g, b]) => 0.2126 * linear(r) + 0.7152 * linear(g) + 0.0722 * linear(b) + 0.05;
  const behind = (element) => {
    const colour = rgba(getComputedStyle(element).backgroundColor);
    return colour[3] === 0 ? behind(element.parentElement) : colour;
  };
  return [...document.body.querySelectorAll("*")].filter((element) => {
    if (![...element.childNodes].some((node) => node.data?.trim())) return false;
    const ratio = light(rgba(getComputedStyle(element).color)) / light(behind(element));
    return element.checkVisibility() && Math.max(ratio, 1 / ratio) < 4.5;
  }).map((element) => element.textContent);
}"""

expect.set_options(timeout=chromium.TIMEOUT_MS)


@pytest.fixture
def front():
    made = Guarded()
    made.agents.set()
    return made


@asynccontextmanager
async def browser_page():
    """Fails after an error in a script, a breach of the CSP, or a request to another host."""
    problems = []
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(**chromium.launch_options())
        page = await browser.new_page(viewport={"width": 1360, "height": 860})
        page.set_default_timeout(chromium.TIMEOUT_MS)
        page.on("pageerror", problems.append)
        page.on("console", lambda m: "Failed to load resource" in m.text or problems.append(m.text))
        page.on(
            "request", lambda r: r.url.startswith("http://127.0.0.1:") or problems.append(r.url)
        )
        yield page
        await browser.close()
    assert problems == []


async def look(page, name):
    """In both themes, the text is readable and the page is no wider than the window."""
    for theme in ("dark", "light"):
        await page.emulate_media(color_scheme=theme)
        await expect(page.locator("html")).to_have_attribute("data-theme", theme)
        assert await page.evaluate(FAINT) == [], (name, theme)
        assert await page.evaluate("document.documentElement.scrollWidth <= innerWidth"), name
        if folder := os.environ.get("SCREENSHOTS"):
            await page.screenshot(path=f"{folder}/{name}-{theme}.png", full_page=True)


async def test_page_shows_the_cluster_and_its_own_failures(plugin, front):
    await plugin.server.delete(kind_of("hotupgrades"), "shop", "web")
    async with browser_page() as page:
        async with served(plugin) as address:
            await page.goto(address.partition("#")[0])
            await expect(page.get_by_text("This page needs its token")).to_be_visible()
            await page.goto(address)
            await expect(page.get_by_text("No HotUpgrade in all namespaces")).to_be_visible()
            assert "token" not in page.url
            await look(page, "empty")
            await search_the_list(page, plugin)
            await follow_many_pods(page, plugin)
            await read_a_failure(page, plugin)
            front.failures["hotupgrades"] = 503
            await expect(page.get_by_role("alert")).to_contain_text("failure 503")
            await expect(page.get_by_role("button", name="Retry")).to_be_disabled()
            await look(page, "lost")
            front.failures.clear()
            await expect(page.get_by_role("alert")).to_be_empty()
        await expect(page.get_by_role("alert")).to_contain_text("The dashboard does not answer")


async def search_the_list(page, plugin):
    for state in ("stable", "rejected", "waiting", "rolling", "refused"):
        await put_state(plugin, state, state, "bank")
    await put_state(plugin, "measuring")
    rows = page.locator(".row h2")
    await expect(rows).to_have_count(6)
    await look(page, "list")
    attention = page.get_by_role("button", name="Needs attention")
    await attention.click()
    await expect(rows).to_have_text(["waiting", "refused", "rejected"])
    await attention.click()
    await page.keyboard.press("/")
    await page.keyboard.type("shop")
    await expect(rows).to_have_text(["web"])
    await page.get_by_role("link", name="web").press("Enter")


async def follow_many_pods(page, plugin):
    await expect(page.locator(".headline")).to_contain_text("for the analysis of errors")
    await expect(page.locator(".metrics")).to_contain_text("good if result < 0.1")
    await put_pods(plugin, range(300), NEW)
    await put_pods(plugin, range(300, 1000))
    await expect(page.locator(".squares .square")).to_have_count(1000)
    await expect(page.locator(".pod tbody tr")).to_have_count(24)
    await look(page, "many")
    await page.locator('[data-pod="web-777"]').click()
    await expect(page.locator(".pod h3")).to_have_text(["web-777"])
    await expect(page.locator(".pod tbody tr").last).to_have_text("2 serving20 %1040 MiB")
    await expect(page.locator(".pod")).to_contain_text("84 MiB of 256 MiB")
    await page.set_viewport_size({"width": 420, "height": 860})
    await look(page, "narrow")
    await page.set_viewport_size({"width": 1360, "height": 860})


async def read_a_failure(page, plugin):
    await put_state(plugin, "rejected")
    found = plugin.server.get("hotupgrades", "shop", "web")
    log = {"pod": "web-0", "note": "its last lines", "lines": ["panic: no database", MARKUP]}
    found["status"]["failureLog"] = {"upgrade": found["status"]["upgrades"][-1]["number"], **log}
    await plugin.server.put(kind_of("hotupgrades"), "shop", found)
    involved = {"kind": "HotUpgrade", "name": "web"}
    event = {"involvedObject": involved, "type": "Warning", "reason": MARKUP, "message": MARKUP}
    await plugin.server.put(kind_of("events"), "shop", event)
    await expect(page.locator(".reason")).to_contain_text("status is 'DOWN'")
    await expect(page.locator(".events span")).to_have_text(MARKUP)
    await expect(page.locator(".log")).to_contain_text(MARKUP)
    await expect(page.locator("main img, main b")).to_have_count(0)
    await look(page, "rolled-back")


async def test_upgrade_is_promoted_and_aborted_with_the_keyboard(operated):
    async with browser_page() as page, served(operated) as address:
        await page.goto(address)
        await page.get_by_role("link", name="web").press("Enter")
        promote = page.get_by_role("button", name="Promote", exact=True)
        await expect(promote).to_be_visible()
        await page.keyboard.press("Tab")
        await page.keyboard.press("Enter")
        await expect(page.get_by_role("status")).to_contain_text("promote is done")
        await expect(page.locator(".steps .done")).to_have_count(1)
        await expect(promote).to_be_focused()
        abort = page.locator("main").get_by_role("button", name="Abort")
        await expect(abort).to_be_enabled()
        await abort.press("Enter")
        await expect(page.get_by_role("dialog")).to_contain_text("Roll 1.8.2 back")
        await look(page, "question")
        await page.keyboard.press("Escape")
        await expect(abort).to_be_focused()
        assert operated.status["handledRequest"].startswith("promote/")
        for key in ("Enter", "Tab", "Enter"):
            await page.keyboard.press(key)
        await expect(page.get_by_role("status")).to_contain_text("abort is done")
        await expect(page.get_by_role("button", name="Retry")).to_be_visible()
