var builder = WebApplication.CreateBuilder(args);
builder.Logging.ClearProviders();
var app = builder.Build();
app.MapGet("/", () =>
{
    var own = AppContext.BaseDirectory;
    File.WriteAllText(own + "tmp/written", "written");
    string[] files = [own + "page.txt", app.Environment.ContentRootPath + "/setting.txt", "/etc/release", "tmp/written"];
    return string.Join(" ", ["code-1", .. files.Select(File.ReadAllText), app.Configuration["RELEASE"]]);
});
Console.WriteLine("started code-1");
app.Run("http://0.0.0.0:8080");
