"""`make bench-images`: how long a new image takes with each scope, and in two other ways.

clients  requests to the Service, and when which version answered
ways     the four ways to bring an image
page     the report
"""
